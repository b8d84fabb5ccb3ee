package mpregotel

import (
	"errors"
	"strings"
	"sync"
	"sync/atomic"

	"go.opentelemetry.io/otel/trace"

	"github.com/mpreg/mpreg"
)

// Backends index span names and rpc.method, so only functions that exist may appear there. A node knows
// which ones do. A client has to learn it from the responses.

// methods holds the functions that clients have found to exist.
type methods struct {
	known sync.Map // function → struct{}
	count atomic.Int64
}

// maxMethods limits the functions that are remembered. Beyond it, each call has to show that its function exists.
const maxMethods = 10_000

// confirm reports whether function exists, judging by a call that ended with err and by earlier calls.
func (m *methods) confirm(function string, err error) bool {
	if _, known := m.known.Load(function); known {
		return true
	}
	if err != nil {
		e, ok := errors.AsType[*mpreg.Error](err)
		if !ok || e.Executed != mpreg.ExecutedYes && e.Code != mpreg.InvalidArgument && e.Details["closest_offer"] == nil {
			return false
		}
	}
	if m.count.Add(1) <= maxMethods {
		m.known.Store(strings.Clone(function), struct{}{})
	}
	return true
}

// setMethod names span after function if that exists, and otherwise keeps the name in an attribute of its own.
func setMethod(span trace.Span, function string, exists bool) {
	if exists {
		span.SetName(function)
		span.SetAttributes(keyMethod.String(function))
		return
	}
	span.SetName(system.Value.AsString())
	span.SetAttributes(keyMethod.String(other), keyMethodOriginal.String(function))
}
