package gossip

import (
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

// Replicas of a service have the same functions. A node holds each such list once, and responds to a pull with a
// summary, which has the list's digest in its place. A requester that lacks the list pulls one replica's metadata in
// full, while the pulls of the other replicas wait for it.

const (
	// mergeDelay is how long metadata must be unchanged before its deltas are merged. Replicas that have registered
	// their functions in different batches have equal snapshots only then.
	mergeDelay = 10 * time.Second

	// maxMergedPerTick limits the bytes of such metadata that a tick merges, to a few milliseconds of work.
	maxMergedPerTick = 256 << 10
)

// sharedLists holds the lists of functions that some record has.
type sharedLists map[wire.FunctionsDigest]*sharedList

type sharedList struct {
	*wire.SharedFunctions
	holders int // the number of records that have it
}

// split returns the list in snapshot, or nil, and the rest of the snapshot. A new list is added by the first hold.
func (ls sharedLists) split(snapshot string) (*sharedList, string) {
	functions, remainder := wire.SplitCatalog(snapshot)
	if functions == nil {
		return nil, snapshot
	}
	if list := ls[functions.Digest()]; list != nil {
		return list, remainder
	}
	return &sharedList{SharedFunctions: functions}, remainder
}

// hold adds n to the holders of list, which may be nil.
func (ls sharedLists) hold(list *sharedList, n int) {
	if list == nil {
		return
	}
	list.holders += n
	if list.holders > 0 {
		ls[list.Digest()] = list
	} else {
		delete(ls, list.Digest())
	}
}

// setMetadata replaces the metadata of r. Nothing else may change which list r has.
func (m *Machine) setMetadata(r *record, md metadata) {
	m.lists.hold(md.list, 1)
	m.lists.hold(r.meta.list, -1)
	r.meta = md
}

// setParts replaces the metadata of r with a snapshot followed by deltas.
func (m *Machine) setParts(r *record, version uint64, parts ...string) {
	md := newMetadata(version, r.stamp.Incarnation, parts)
	md.list, md.parts[0] = m.lists.split(parts[0])
	md.changedAt = m.now
	m.setMetadata(r, md)
}

// wholeParts returns the parts with a snapshot that includes the shared list.
func (md *metadata) wholeParts() ([]string, error) {
	if md.list == nil {
		return slices.Clip(md.parts), nil
	}
	snapshot, err := md.list.Join(md.parts[0])
	return append([]string{snapshot}, md.parts[1:]...), err
}

// isReplica reports whether another node has the same list. Otherwise a peer is unlikely to have it either, and a
// summary would only cost a round trip.
func (md *metadata) isReplica() bool { return md.list != nil && md.list.holders > 1 }

// handleSummary processes a response that has a digest in place of the node's functions.
func (m *Machine) handleSummary(s *wire.MetadataSummary, from *link) {
	r := m.view.byID[s.ID]
	if r == nil || r == m.self {
		return
	}
	switch {
	case !r.accepts(s.Version) || len(s.Parts) == 0:
		m.afterResponse(r, from, false)
	case m.applySummary(r, s):
		m.afterResponse(r, from, true)
	case r.pull.awaits(from) && r.pull.summary == nil:
		r.pull.summary = new(*s) // a copy does not pin the other summaries of the message
		m.fetchList(r, from)
	}
}

// applySummary sets the metadata of r, and reports false if the summary is not enough for that.
func (m *Machine) applySummary(r *record, s *wire.MetadataSummary) bool {
	list := m.lists[s.Functions]
	if list == nil || !r.accepts(s.Version) || !wire.IsRemainder(s.Parts[0]) {
		return false
	}
	md := newMetadata(s.Version, r.stamp.Incarnation, s.Parts)
	md.list = list
	md.changedAt = m.now
	m.setMetadata(r, md)
	m.emit(Event{Kind: Updated, ID: r.id, MetadataChanged: true})
	return true
}

// fetchList pulls r's metadata in full, unless another such pull should bring the same list. The pull for r then stays
// open, so it times out as any other does if that one stalls.
func (m *Machine) fetchList(r *record, from *link) {
	digest := r.pull.summary.Functions
	if first := m.fetching[digest]; first != nil && len(first.pull.replicas) < m.maxMembers {
		first.pull.replicas = append(first.pull.replicas, r)
		return
	}
	m.fetching[digest] = r
	m.sendPull(r, from, false)
}

// clearPull resets the pull for r, and resumes the pulls that have waited for its list. They fetch the list themselves
// if it has not arrived, for example because a faulty node has sent functions that have another digest.
func (m *Machine) clearPull(r *record) {
	ended := r.pull
	r.pull = pull{}
	if ended.summary != nil && m.fetching[ended.summary.Functions] == r {
		delete(m.fetching, ended.summary.Functions)
	}
	for _, replica := range ended.replicas {
		switch s := replica.pull.summary; {
		case s == nil: // its pull has ended meanwhile
		case m.applySummary(replica, s):
			m.finishPull(replica)
			m.pullIfStale(replica)
		case replica.pull.state == pullAsked:
			m.queuePull(replica)
		}
	}
}

// mergeSettled merges the deltas of metadata that has stopped changing.
func (m *Machine) mergeSettled() {
	budget := maxMergedPerTick
	for _, r := range m.view.sorted {
		md := &r.meta
		if len(md.parts) < 2 || m.now-md.changedAt < mergeDelay {
			continue
		}
		if size := md.size(); size >= wire.MinSharedCatalog && size <= budget {
			budget -= size
			md.changedAt = never // a merge that fails is not repeated
			m.mergeParts(r)
		}
	}
}
