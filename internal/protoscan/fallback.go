package protoscan

import (
	"sync"
	"time"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// AnyTypes stands for the names of the messages in a plain call. A node needs them only to coordinate a graph.
var AnyTypes = []string{"*"}

const reasonByName = "by_name"

// NeedsNames returns the error with which a node asks a caller to send its messages again, by field name.
func NeedsNames(format string, args ...any) *rpcerr.Error {
	e := rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo, format, args...)
	e.Details = map[string]any{rpcerr.DetailReason: reasonByName}
	return e
}

// AsksForNames reports whether e is from [NeedsNames], or may be from a node that does not know the tag message_types.
func AsksForNames(e *rpcerr.Error) bool {
	return e.Executed == rpcerr.ExecutedNo && (e.Code == rpcerr.InvalidRequest || e.Details[rpcerr.DetailReason] == reasonByName)
}

// fallbackTTL is how long a caller keeps sending by name. Each new trial costs a rejected call.
const fallbackTTL = 5 * time.Minute

// Fallbacks remembers the calls that have needed field names. The zero value is ready to use, and safe for concurrent use.
type Fallbacks struct{ since sync.Map }

// Has reports whether a call should start with field names.
func (f *Fallbacks) Has(key string) bool {
	value, _ := f.since.Load(key)
	since, ok := value.(time.Time)
	return ok && time.Since(since) < fallbackTTL
}

// Add records that a call has needed field names.
func (f *Fallbacks) Add(key string) { f.since.Store(key, time.Now()) }
