package generated

import (
	"bytes"
	"sync/atomic"
)

// Changes holds what the attempts of a call have changed in its arguments. An interceptor may make several, and return the result
// of any. It is safe for concurrent use.
type Changes struct{ latest atomic.Pointer[attempt] }

type attempt struct {
	result  []byte
	changes string
	earlier *attempt
}

// Add records a successful attempt.
func (c *Changes) Add(result []byte, changes string) {
	a := &attempt{result, changes, c.latest.Load()}
	for !c.latest.CompareAndSwap(a.earlier, a) {
		a.earlier = c.latest.Load()
	}
}

// Of returns the changes of the latest attempt with that result. A result that an interceptor has made gets those of the latest.
func (c *Changes) Of(result []byte) string {
	latest := c.latest.Load()
	if latest == nil {
		return ""
	}
	for a := latest; a != nil && latest.earlier != nil; a = a.earlier {
		if bytes.Equal(a.result, result) {
			return a.changes
		}
	}
	return latest.changes
}
