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

// requestTable indexes requests by key. A single map keyed by requestKey would be several times
// slower, and each call accesses it four times.
type requestTable struct {
	byID map[uint64]*pendingRequest
	byU  map[string]*pendingRequest
}

func newRequestTable() requestTable {
	return requestTable{make(map[uint64]*pendingRequest), make(map[string]*pendingRequest)}
}

func (t *requestTable) get(k requestKey) *pendingRequest {
	if k.u != "" {
		return t.byU[k.u]
	}
	return t.byID[k.id]
}

func (t *requestTable) add(r *pendingRequest) {
	if r.key.u != "" {
		t.byU[r.key.u] = r
	} else {
		t.byID[r.key.id] = r
	}
}

func (t *requestTable) remove(k requestKey) {
	if k.u != "" {
		delete(t.byU, k.u)
	} else {
		delete(t.byID, k.id)
	}
}

// each calls f for all requests.
func (t *requestTable) each(f func(*pendingRequest)) {
	for _, r := range t.byID {
		f(r)
	}
	for _, r := range t.byU {
		f(r)
	}
}
