package tracing

import (
	"context"

	"github.com/mpreg/mpreg/internal/redact"
)

type unknownKey struct{}

// ContextWithUnknown returns the context for a step whose function no node provides. provided reports
// whether a function has a provider now, because the call may wait for one.
func ContextWithUnknown(ctx context.Context, provided func(function string) bool) context.Context {
	return redact.WithValue(ctx, unknownKey{}, provided)
}

// IsUnknown reports whether function, which a node's step with this context calls, has no provider.
func IsUnknown(ctx context.Context, function string) bool {
	provided, marked := ctx.Value(unknownKey{}).(func(string) bool)
	return marked && !provided(function)
}
