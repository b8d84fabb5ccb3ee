package main

import (
	"math"
	"time"

	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
)

// histogram counts calls by the time that they took. The first count is for less than 1 µs, and the bound of the
// further ones doubles every so many steps.
type histogram struct {
	steps  int
	counts []int64
}

// bound returns the time that the calls of counts[i] stayed below.
func (h *histogram) bound(i int) time.Duration {
	if i < 0 {
		return 0
	}
	return time.Duration(float64(time.Microsecond) * math.Exp2(float64(i)/float64(h.steps)))
}

// note counts a call.
func (h *histogram) note(took time.Duration) {
	i := 0
	if took >= time.Microsecond {
		i = 1 + int(float64(h.steps)*math.Log2(float64(took)/float64(time.Microsecond)))
	}
	h.add(i, 1)
}

func (h *histogram) add(i int, n int64) {
	for len(h.counts) <= i {
		h.counts = append(h.counts, 0)
	}
	h.counts[i] += n
}

func sum(counts []int64) (n int64) {
	for _, count := range counts {
		n += count
	}
	return n
}

// quantile returns the time that a share of the calls stayed below, or 0 if there are none.
func (h *histogram) quantile(share float64) time.Duration {
	left := share * float64(sum(h.counts))
	for i, n := range h.counts {
		if n > 0 && left <= float64(n) {
			return h.bound(i-1) + time.Duration(float64(h.bound(i)-h.bound(i-1))*left/float64(n))
		}
		left -= float64(n)
	}
	return 0
}

// bucket counts the calls that took less than a time, and are not in the bucket before.
type bucket struct {
	Below float64 `json:"below_ms"`
	Calls int64   `json:"calls"`
}

// buckets merges the counts, from the fastest call to the slowest, into at most n buckets.
func (h *histogram) buckets(n int) []bucket {
	first := 0
	for first < len(h.counts) && h.counts[first] == 0 {
		first++
	}
	list := []bucket{}
	for size := (len(h.counts) - first + n - 1) / n; first < len(h.counts); first += size {
		list = append(list, bucket{screen.Milliseconds(h.bound(first + size - 1)), sum(h.counts[first:min(first+size, len(h.counts))])})
	}
	return list
}
