package hook

import (
	"context"
	"iter"
	"reflect"

	"github.com/mpreg/mpreg/internal/hook/mirrorhook"
)

// An ExactCaller makes the calls of package exact. An argument may be a *[mirrorhook.Viewed].
type ExactCaller interface {
	// Call decodes the result into out, unless that is nil.
	Call(ctx context.Context, fn string, args []any, out *mirrorhook.Viewed) error
	// Stream makes a call for each loop, and decodes the items through view unless that is nil.
	Stream(ctx context.Context, fn string, args []any, item reflect.Type, view *mirrorhook.View) Items
}

// Items are the items of a stream. Each is valid until yield returns.
type Items = iter.Seq2[reflect.Value, error]

// NewExactCaller takes over a new view of an *mpreg.Client, and adds headers to it, which it does not modify. Package mpreg sets it.
var NewExactCaller func(view any, headers map[string]string) ExactCaller

// OutputHeader has the key with which a generated client asks for the output of a failed call; see package exact. Nested calls
// do not inherit it.
const OutputHeader = "mpreg.call.output"
