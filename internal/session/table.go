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

// requestTable indexes requests by key. The zero value is an empty table.
type requestTable struct {
	// A Go peer numbers its pending calls in the low half of their IDs, which saves hashing them.
	bySlot []*pendingRequest
	byID   map[uint64]*pendingRequest // those whose slot is out of range or taken
	byU    map[string]*pendingRequest
}

// maxSlots limits the memory that a peer can occupy with a single request.
const maxSlots = 512

// slot returns the element of bySlot for id, or nil.
func (t *requestTable) slot(id uint64) **pendingRequest {
	if i := uint32(id); uint64(i) < uint64(len(t.bySlot)) {
		return &t.bySlot[i]
	}
	return nil
}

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
	for i := uint32(r.key.id); i < maxSlots && len(t.bySlot) <= int(i); {
		t.bySlot = append(t.bySlot, nil)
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

// remove removes r, if it is in the table. An auth message is not, but a request with the same key may be.
func (t *requestTable) remove(r *pendingRequest) {
	switch s := t.slot(r.key.id); {
	case s != nil && *s == r:
		*s = nil
	case t.get(r.key) != r:
	case r.key.u != "":
		delete(t.byU, r.key.u)
	default:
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
