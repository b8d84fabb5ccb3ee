// Package boundary hides the context values of a caller from a function in the same process.
//
// The context of an in-process call descends from the caller's. Code that relies on the caller's values therefore works
// until routing sends a call to another node. Behind a boundary, it behaves the same in both cases.
package boundary

import (
	"context"
	"sync/atomic"

	"github.com/mpreg/mpreg/internal/redact"
)

// Crossing marks a context key whose value crosses a boundary, because it belongs to the call and not to the caller.
// The key's type embeds it.
type Crossing struct{}

func (Crossing) crosses() {}

// Crosses reports whether the value of a context key crosses a boundary.
func Crosses(key any) bool {
	_, isMarked := key.(interface{ crosses() })
	return isMarked || key == cancelKey
}

// A boundary is a context with the deadline and cancellation of a caller's context. Once it is closed, it takes its
// values from base instead, except those whose keys are marked as [Crossing].
type boundary struct {
	redact.Opaque
	context.Context
	base   context.Context
	closed atomic.Bool
}

// Closed returns a context that is like caller, but has the values of base.
func Closed(caller, base context.Context) context.Context {
	b := &boundary{Context: caller, base: base}
	b.closed.Store(true)
	return b
}

// Open returns a context that shows the values of caller until [Close] is called. It serves a single call whose hooks
// may see those values, although its function must not.
func Open(caller context.Context) context.Context {
	return &boundary{Context: caller, base: context.Background()}
}

// Close closes the nearest boundary from which ctx descends, if any. Values that were added after it stay visible.
func Close(ctx context.Context) {
	if b, ok := ctx.Value(nearestKey{}).(*boundary); ok {
		b.closed.Store(true)
	}
}

type nearestKey struct{}

// Value implements [context.Context].
func (b *boundary) Value(key any) any {
	if key == (nearestKey{}) {
		return b
	}
	if Crosses(key) || !b.closed.Load() {
		return b.Context.Value(key)
	}
	return b.base.Value(key)
}

// AfterFunc lets package context propagate cancellation from a custom parent without starting a goroutine.
func (b *boundary) AfterFunc(f func()) (stop func() bool) { return context.AfterFunc(b.Context, f) }

// cancelKey is the key with which package context finds the cause of a cancellation. It must cross, or a function could
// not tell why the node has ended its call. The key is unexported, so it is captured by observing a lookup.
var cancelKey = func() any {
	probe := &keyProbe{Context: context.Background()}
	_ = context.Cause(probe)
	return probe.key
}()

// A keyProbe is a canceled context that records the last key that was looked up.
type keyProbe struct {
	context.Context
	key any
}

func (*keyProbe) Err() error { return context.Canceled }

func (p *keyProbe) Value(key any) any {
	p.key = key
	return nil
}
