package mpreggrpc

import (
	"context"
	"reflect"
	"strings"
	"sync/atomic"
)

// A callerContext separates a handler from the context of its caller, from which its own descends if both are in one process.
// The hooks of the node still see the caller's values, as they do in other calls. Once the handler starts, only mpreg's own
// values pass.
type callerContext struct {
	context.Context
	sealed atomic.Bool
}

type callerKey struct{}

// Value implements [context.Context].
func (c *callerContext) Value(key any) any {
	if key == (callerKey{}) {
		return c
	}
	if c.sealed.Load() && !strings.HasPrefix(reflect.TypeOf(key).PkgPath(), "github.com/mpreg/mpreg/internal/") {
		return nil
	}
	return c.Context.Value(key)
}

// hideCaller hides the values of the stub or gateway from whose context ctx descends, if any.
func hideCaller(ctx context.Context) {
	if c, ok := ctx.Value(callerKey{}).(*callerContext); ok {
		c.sealed.Store(true)
	}
}

// An itemOwner is the context of a stream that takes over the pooled memory of its responses. The core module looks for
// the method OwnItemBuffer; see ItemOwner in its package hook. An older core never calls the method.
type itemOwner struct {
	context.Context
	buffer []byte // holds the current item; nil if that item is not in pooled memory
}

// OwnItemBuffer is called before each item, with the buffer that holds the item or nil.
func (o *itemOwner) OwnItemBuffer(buffer []byte) { o.buffer = buffer }
