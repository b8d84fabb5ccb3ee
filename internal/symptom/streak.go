package symptom

import (
	"fmt"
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

func (s *streak) symptom(now time.Time, a *observe.Activity) (_ health.Symptom, found bool) {
	lasted := s.last.Sub(s.first)
	if s.length < minInARow || lasted < grace {
		return health.Symptom{}, false
	}
	interval := lasted / time.Duration(s.length-1)
	showsInRates := interval < time.Second
	if showsInRates || now.Sub(s.last) >= min(verdictLife+interval, memory) {
		return health.Symptom{}, false
	}
	return health.Symptom{
		Kind: health.Down, Subject: a.Name, Function: a.Name, Locs: a.Locs, Summary: "Every call of " + a.Name + " fails", Since: s.first,
		Detail: fmt.Sprintf("%d in a row have failed.", s.length),
	}, true
}
