package symptom

import (
	"time"

	"github.com/mpreg/mpreg/internal/health"
	"github.com/mpreg/mpreg/internal/observe"
)

// A streak is the failures of a function since its last success. Error rates miss them if calls are rare, as they become once
// the load balancer avoids the node. The zero value is ready.
type streak struct {
	succeeded, failed int64 // all calls so far

	length      int64
	first, last time.Time
}

func (s *streak) add(now time.Time, a *observe.Activity) {
	succeeded := health.Histogram(a.Took).Count() - a.Failed
	failed := a.Failed - a.Canceled
	switch {
	case succeeded != s.succeeded, failed < s.failed:
		s.length = 0
	case failed > s.failed:
		if s.length == 0 {
			s.first = now
		}
		s.length += failed - s.failed
		s.last = now
	}
	s.succeeded = succeeded
	s.failed = failed
}

// isSparse reports whether a streak goes on, with less than one call per second.
func (s *streak) isSparse(now time.Time) bool {
	lasted := s.last.Sub(s.first)
	if s.length < minInARow || lasted < grace {
		return false
	}
	interval := lasted / time.Duration(s.length-1)
	return interval >= time.Second && now.Sub(s.last) < min(verdictLife+3*interval, memory)
}
