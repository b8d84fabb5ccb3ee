package observe

import (
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// Limits of the errors that are kept of one function.
const (
	maxRecentErrors = 10
	maxMessageBytes = 512
	maxNameBytes    = 256 // of a function, loc, node, caller or request
	maxRecentLocs   = 8
)

// A RecentError is the latest of some failures that have the same cause.
type RecentError struct {
	Function string
	Locs     []string // immutable
	Node     string
	Code     rpcerr.Code
	Attempt  bool
	Message  string

	Seq   uint64 // identifies the entry on its node
	Count int64

	Request, Caller, Peer, TraceID string
	Time                           time.Time
	Duration                       time.Duration
}

// An errorLog holds the latest errors of a function, oldest first.
type errorLog []*RecentError

// add records a failure. seq is used if it does not repeat an earlier one.
func (l *errorLog) add(f *Failure, seq uint64) {
	locs := f.Locs[:min(len(f.Locs), maxRecentLocs)]
	if f.Shard != "" {
		locs = []string{f.Shard}
	}
	e := &RecentError{
		Function: retain(f.Function, maxNameBytes), Locs: make([]string, len(locs)), Node: retain(f.Node, maxNameBytes),
		Code: f.Code, Attempt: f.Attempt, Message: retain(f.Message, maxMessageBytes), Seq: seq, Count: 1,
		Request: retain(f.Request, maxNameBytes), Caller: retain(f.Caller, maxNameBytes), Peer: f.Peer,
		TraceID: strings.Clone(f.TraceID), Time: f.Time, Duration: f.Duration,
	}
	for i, loc := range locs {
		e.Locs[i] = retain(loc, maxNameBytes)
	}
	i := slices.IndexFunc(*l, func(other *RecentError) bool { return other.Message == e.Message && other.sameSource(e) })
	if i >= 0 {
		e.Seq, e.Count = (*l)[i].Seq, (*l)[i].Count+1
		*l = slices.Delete(*l, i, i+1)
	}
	if *l = append(*l, e); len(*l) > maxRecentErrors {
		i = l.mostRedundant()
		*l = slices.Delete(*l, i, i+1)
	}
}

// sameSource reports whether two errors have the same code and come from the same shard and node.
func (e *RecentError) sameSource(other *RecentError) bool {
	return e.sameKind(other) && e.Function == other.Function && slices.Equal(e.Locs, other.Locs)
}

func (e *RecentError) sameKind(other *RecentError) bool {
	return e.Code == other.Code && e.Node == other.Node && e.Attempt == other.Attempt
}

// mostRedundant returns the oldest error that a newer one resembles most, so that a noisy shard or node does not
// displace the errors of another.
func (l *errorLog) mostRedundant() int {
	for _, resembles := range []func(a, b *RecentError) bool{(*RecentError).sameSource, (*RecentError).sameKind} {
		for i, e := range *l {
			if slices.ContainsFunc((*l)[i+1:], func(newer *RecentError) bool { return resembles(e, newer) }) {
				return i
			}
		}
	}
	return 0
}

// retain returns at most limit bytes of text, as valid UTF-8 that shares no memory with it: text may be part of a
// large message.
func retain(text string, limit int) string {
	const ellipsis = "…"
	if len(text) <= limit {
		if text = strings.ToValidUTF8(text, "\uFFFD"); len(text) <= limit {
			return strings.Clone(text)
		}
	}
	return strings.ToValidUTF8(text[:limit-len(ellipsis)], "") + ellipsis
}
