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

// add records a failure. seq is used if it does not repeat an earlier one. A repetition allocates little, because
// rejections must stay cheap.
func (l *errorLog) add(f *Failure, seq uint64) {
	locs := f.Locs[:min(len(f.Locs), maxRecentLocs)]
	if f.Shard != "" {
		locs = []string{f.Shard}
	}
	var buffer [maxRecentLocs]string
	cause := RecentError{
		Function: shorten(f.Function, maxNameBytes), Locs: buffer[:len(locs)], Node: shorten(f.Node, maxNameBytes),
		Code: f.Code, Attempt: f.Attempt, Message: shorten(f.Message, maxMessageBytes),
	}
	for i, loc := range locs {
		cause.Locs[i] = shorten(loc, maxNameBytes)
	}
	var e *RecentError
	if i := slices.IndexFunc(*l, func(e *RecentError) bool { return e.Message == cause.Message && e.sameSource(&cause) }); i >= 0 {
		e = (*l)[i]
		*l = slices.Delete(*l, i, i+1)
	} else { // clone, because a string may be part of a large message
		e = &RecentError{
			Function: strings.Clone(cause.Function), Locs: cloneStrings(cause.Locs), Node: strings.Clone(cause.Node),
			Code: f.Code, Attempt: f.Attempt, Message: strings.Clone(cause.Message), Seq: seq,
		}
	}
	e.Count, e.Time, e.Duration, e.Peer = e.Count+1, f.Time, f.Duration, f.Peer
	e.Request, e.Caller, e.TraceID = strings.Clone(shorten(f.Request, maxNameBytes)), shorten(f.Caller, maxNameBytes), strings.Clone(f.TraceID)
	if *l = append(*l, e); len(*l) > maxRecentErrors {
		i := l.mostRedundant()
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

// shorten returns at most limit bytes of text, as valid UTF-8.
func shorten(text string, limit int) string {
	if len(text) <= limit {
		text = strings.ToValidUTF8(text, "\uFFFD") // which may make it longer
	}
	return rpcerr.Shorten(text, limit)
}
