package hook

import (
	"context"

	"github.com/mpreg/mpreg/codec"
)

// LendResult is like the method Call of client, an *mpreg.Client, but passes the result to use. That must keep none of its
// memory, which is then reused. So is that of an arg of type *codec.Value, if the call succeeds. Package mpreg sets it for
// mpreggrpc, whose result types are known only at run time.
var LendResult func(ctx context.Context, client any, function string, arg any, use func(codec.Value)) error

// An ItemOwner is a context for mpreg.Client.Stream whose caller takes over the pooled memory of the items. Package
// mpreggrpc passes items to another goroutine, and would otherwise have to copy them.
type ItemOwner interface {
	// OwnItemBuffer is called before each item that arrives on a connection, with the pooled buffer that holds the item, or
	// nil. An item in such a buffer stays valid until the owner passes the buffer to bulk.Put.
	OwnItemBuffer(buffer []byte)
}
