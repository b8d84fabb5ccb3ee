package redact

import (
	"context"
	"fmt"
)

const contextName = "mpreg.Context"

// Opaque makes a context type that embeds it print as a fixed name. It reads nothing, so it cannot race with the
// call. It omits the parent too, because a standard context prints its string values.
//
// Embed it as the first field, where it takes no space.
type Opaque struct{}

// String is what the standard contexts print for their parent.
func (Opaque) String() string { return contextName }

// Format implements [fmt.Formatter].
func (Opaque) Format(f fmt.State, _ rune) { Format(f, 's', contextName) }

// MarshalJSON keeps encoding/json, which slog uses too, out of the embedded parent.
func (Opaque) MarshalJSON() ([]byte, error) { return []byte(`"` + contextName + `"`), nil }

// WithValue is like [context.WithValue], but the context is [Opaque]. With a verb such as %t, a standard one prints
// the fields of its value.
func WithValue(ctx context.Context, key, value any) context.Context {
	return &valueContext{Context: ctx, key: key, value: value}
}

type valueContext struct {
	Opaque
	context.Context
	key, value any
}

func (c *valueContext) Value(key any) any {
	if key == c.key {
		return c.value
	}
	return c.Context.Value(key)
}
