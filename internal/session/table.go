package session

import (
	"strconv"
)

// requestKey identifies a request on its link: by u in JSON, by id in frames.
type requestKey struct {
	u  string
	id uint64
}

func (k requestKey) String() string {
	if k.u != "" {
		return k.u
	}
	return strconv.FormatUint(k.id, 10)
}

// requestTable indexes the pending requests of a link by key. The zero value is an empty table. It is not safe for
// concurrent use.
//
// A Go peer puts a small number, the slot, in the low 32 bits of each request ID. The table uses the slot as an
// index, which saves hashing. Peers may choose any IDs, so a map holds the requests that do not fit this scheme.
type requestTable struct {
	bySlot []*pendingRequest          // binary requests, indexed by slot
	byID   map[uint64]*pendingRequest // binary requests whose slot is out of range or taken
	byU    map[string]*pendingRequest // JSON requests
}

// maxSlots limits the length of bySlot, so that one request with a high slot cannot make the table allocate much
// memory.
const maxSlots = 512

// slot returns the address of the element of bySlot for id, or nil if bySlot is too short.
func (t *requestTable) slot(id uint64) **pendingRequest {
	if i := uint32(id); uint64(i) < uint64(len(t.bySlot)) {
		return &t.bySlot[i]
	}
	return nil
}

// get returns the request with the key k, or nil.
func (t *requestTable) get(k requestKey) *pendingRequest {
	if k.u != "" {
		return t.byU[k.u]
	}
	if s := t.slot(k.id); s != nil && *s != nil && (*s).key.id == k.id {
		return *s
	}
	return t.byID[k.id]
}

// add adds r, whose key must not be in use.
func (t *requestTable) add(r *pendingRequest) {
	if r.key.u != "" {
		t.byU = insert(t.byU, r.key.u, r)
		return
	}
	if i := uint32(r.key.id); i < maxSlots {
		for len(t.bySlot) <= int(i) {
			t.bySlot = append(t.bySlot, nil)
		}
	}
	if s := t.slot(r.key.id); s != nil && *s == nil {
		*s = r
	} else {
		t.byID = insert(t.byID, r.key.id, r)
	}
}

func insert[K comparable](m map[K]*pendingRequest, key K, r *pendingRequest) map[K]*pendingRequest {
	if m == nil {
		m = make(map[K]*pendingRequest)
	}
	m[key] = r
	return m
}

// remove removes r, but never another request with the same key. This matters for an auth message, which responds
// through a pendingRequest that was never added, and may share its key with a real request.
func (t *requestTable) remove(r *pendingRequest) {
	if s := t.slot(r.key.id); s != nil && *s == r {
		*s = nil
		return
	}
	if t.get(r.key) != r {
		return
	}
	if r.key.u != "" {
		delete(t.byU, r.key.u)
	} else {
		delete(t.byID, r.key.id)
	}
}

// each calls f for all requests.
func (t *requestTable) each(f func(*pendingRequest)) {
	for _, r := range t.bySlot {
		if r != nil {
			f(r)
		}
	}
	for _, r := range t.byID {
		f(r)
	}
	for _, r := range t.byU {
		f(r)
	}
}
