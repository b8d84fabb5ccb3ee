package gossip

import (
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

// view indexes the records and maintains the hashes that nodes use to compare views.
type view struct {
	byID   map[string]*record
	byKey  map[uint64]*record
	sorted []*record // by id
	rings  rings
	urls   map[string]int // number of live nodes that advertise each URL
	live   int

	// The hashes exclude tombstones, which expire at different times on different nodes.
	root    uint64
	buckets [wire.GossipBuckets]uint64
}

func newView() view {
	return view{
		byID: make(map[string]*record), byKey: make(map[uint64]*record), urls: make(map[string]int),
	}
}

func bucketOf(key uint64) int { return int(key % wire.GossipBuckets) }

func (v *view) search(id string) (int, bool) {
	return slices.BinarySearchFunc(v.sorted, id, func(r *record, id string) int { return strings.Compare(r.id, id) })
}

// add inserts a new, empty record.
func (v *view) add(r *record) {
	i, _ := v.search(r.id)
	v.sorted = slices.Insert(v.sorted, i, r)
	v.byID[r.id] = r
	v.byKey[r.key] = r
}

// remove removes a record that is not live.
func (v *view) remove(r *record) {
	i, _ := v.search(r.id)
	v.sorted = slices.Delete(v.sorted, i, i+1)
	delete(v.byID, r.id)
	delete(v.byKey, r.key)
}

// set overwrites the header of r with h.
func (v *view) set(r *record, h *wire.Record) {
	before := r.onRings()
	v.account(r, -1)
	r.stamp, r.announced, r.name, r.urls = h.Stamp, h.MetadataVersion, h.Name, h.URLs
	v.account(r, 1)
	switch after := r.onRings(); {
	case after && !before:
		v.rings.add(r)
	case before && !after:
		v.rings.remove(r)
	}
}

// account adds r to the view's counts and hashes (n = 1) or removes it (n = -1).
func (v *view) account(r *record, n int) {
	if !r.live() {
		return
	}
	v.live += n
	h := hashOf(r.key, r.stamp, r.announced)
	v.root ^= h
	v.buckets[bucketOf(r.key)] ^= h
	for _, u := range r.urls {
		if v.urls[u] += n; v.urls[u] == 0 {
			delete(v.urls, u)
		}
	}
}

// replaced reports whether live nodes have taken over all URLs of r.
func (v *view) replaced(r *record) bool { return v.inUse(r.urls) }

// inUse reports whether each of urls belongs to a live node.
func (v *view) inUse(urls []string) bool {
	return !slices.ContainsFunc(urls, func(u string) bool { return v.urls[u] == 0 })
}

// never marks an unset deadline or timestamp.
const never = time.Duration(1<<63 - 1)

// record holds the replicated and the local state for one node.
type record struct {
	id        string
	key       uint64
	name      string
	urls      []string
	stamp     wire.Stamp
	announced uint64   // latest metadata version that the node announced
	meta      metadata // may lag behind announced; empty if the node left
	load      uint64
	since     time.Duration // when the node entered its current state

	suspicion *suspicion // nil unless the node is suspected
	pull      pull
	dialing   dialState

	confirming uint64 // latest metadata version whose confirmation was requested

	unreachable    bool          // there is local evidence of failure, and no link since
	missingSince   time.Duration // when a wanted link went missing, or never
	reconnectBy    time.Duration // deadline for an undialable node to reconnect, or never
	lostStableLink bool          // the last link to go down had reached stableLinkAge
	linkLost       bool          // a link to this incarnation broke, with no link since
	refused        bool          // the last dial was hard evidence

	dampedUntil time.Duration // this node initiates no soft report until then
	refutations int           // each one quadruples the damping period

	timerIndex int // index in the timer heap, or -1
	timerAt    time.Duration
}

func newRecord(id string) *record {
	return &record{
		id: id, key: keyOf(id),
		missingSince: never, reconnectBy: never, timerAt: never, timerIndex: -1,
	}
}

func (r *record) live() bool     { return r.stamp.Live() }
func (r *record) dialable() bool { return len(r.urls) > 0 }

// onRings reports whether the node belongs on the rings.
func (r *record) onRings() bool { return r.live() && r.dialable() }

// olderThan reports whether h supersedes r. The metadata version breaks ties between two
// processes with the same stamp, so that all views converge.
func (r *record) olderThan(h *wire.Record) bool {
	if c := r.stamp.Compare(h.Stamp); c != 0 {
		return c < 0
	}
	return r.announced < h.MetadataVersion
}

// deadline returns the earliest deadline of r.
func (r *record) deadline() time.Duration {
	d := r.reconnectBy
	if r.pull.state == pullAsked {
		d = min(d, r.pull.deadline)
	}
	if r.suspicion != nil {
		d = min(d, r.suspicion.deadline)
	}
	return d
}

// The hash functions below are part of the protocol: all nodes must agree on them.

// keyOf hashes a node ID with FNV-1a. It mixes the result because FNV's high bits vary
// little between short IDs.
func keyOf(id string) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(id) {
		h = (h ^ uint64(id[i])) * 1099511628211
	}
	return mix(h)
}

// mix is the SplitMix64 finalizer (Steele et al., OOPSLA 2014), a bijection in which each
// input bit flips each output bit with a probability of about one half.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// golden is 2^64 divided by the golden ratio. Adding it keeps terms from cancelling
// out.
const golden = 0x9e3779b97f4a7c15

// hashOf returns a record's contribution to the view hash.
func hashOf(key uint64, s wire.Stamp, metaVersion uint64) uint64 {
	h := mix(key + golden)
	h = mix(h ^ uint64(s.Incarnation))
	h = mix(h ^ s.Version<<2 ^ uint64(s.State))
	return mix(h ^ metaVersion)
}
