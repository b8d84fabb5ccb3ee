package observe

import (
	"math/bits"
	"sync/atomic"
	"time"
)

// Activity is documented at mpreg.Activity.
type Activity struct {
	Name   string   `json:"name"`
	Locs   []string `json:"locs"`
	Failed int64    `json:"failed"`
	Took   []int64  `json:"took"`
}

// Histogram counts the calls of an offer. It is kept for every call, so it has to cost next to
// nothing: one addition to memory that no other offer shares.
type Histogram struct {
	Failed atomic.Int64
	Took   [34]atomic.Int64
}

func (t *Histogram) Add(took time.Duration, err error) {
	if err != nil {
		t.Failed.Add(1)
	}
	t.Took[min(bits.Len64(uint64(max(took.Microseconds(), 0))), len(t.Took)-1)].Add(1)
}
