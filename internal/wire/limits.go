package wire

import (
	"bytes"
	"unicode/utf8"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// Message limits cap the memory and CPU time that one message can cost a node. They are
// far above realistic sizes.
const (
	// MaxMessage is the default maximum message size, in bytes after decompression. Nodes
	// can override it.
	MaxMessage = 64 << 20

	// MaxCommands is the maximum number of commands per request.
	MaxCommands = 10_000

	// MaxElements is the maximum number of calls that the fan-outs of one request make together.
	MaxElements = 250_000

	// MaxEntries limits a request's total number of commands, command fields, arguments,
	// keywords, locs and references. Elements nested in an argument do not count. An entry
	// can take two bytes on the wire but a hundred once decoded.
	MaxEntries = 1 << 20

	// MaxName limits command names, function names, locs and keywords, in characters.
	// MaxID limits request IDs, in bytes. A node retains these for the duration of a call.
	MaxName = 256
	MaxID   = 128

	// MaxCallLocs limits the locs of a command, and those that it prefers.
	MaxCallLocs = 256

	// maxFanOutEntries limits the locs of a fan-out, and the pointers at which it places a list's elements.
	maxFanOutEntries = 10_000

	// Limits of strings, in characters.
	maxKey         = 4096 // a routing key
	maxPointer     = 4096 // the path of a reference's argument
	maxHeaderValue = 8192
	maxToken       = 65536

	// maxNameBytes is the size of a name of MaxName characters at most.
	maxNameBytes = MaxName * utf8.UTFMax

	// maxWindow limits a stream's flow control window and each increment to it, in items.
	// maxWindowBytes does so in bytes.
	maxWindow      = 1 << 30
	maxWindowBytes = 1 << 50

	// maxSplices is the maximum number of splices per call. It equals the limit on
	// references per request.
	maxSplices = 1 << 18

	// MaxHeaders is the maximum number of headers per request.
	MaxHeaders = 64
)

// argumentDepth is the nesting depth of an argument: message, command list, command and
// argument list.
const argumentDepth = 4

// commandFieldDepth is the nesting depth of the value of a command's field.
const commandFieldDepth = argumentDepth - 1

var comma = []byte{','}

// tooManyEntries reports whether a JSON request exceeds MaxEntries. It counts commas, so
// it can run before anything is allocated. The result is unspecified for malformed data.
func tooManyEntries(data []byte) bool { return tooManyCommas(data, argumentDepth, MaxEntries) }

// tooManyCommas reports whether the outer maxDepth levels of JSON text have more than limit
// separators.
func tooManyCommas(data []byte, maxDepth, limit int) bool {
	if len(data) <= limit || bytes.Count(data, comma) <= limit {
		return false // fast path for nearly all messages
	}
	depth, entries := 0, 0
	for i := 0; i < len(data); i++ {
		switch data[i] {
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		case ',':
			if depth <= maxDepth {
				entries++
			}
		case '"':
			end := stringEnd(data, i)
			if end < 0 {
				return false
			}
			i = end - 1
		}
	}
	return entries > limit
}

// CheckResultSize applies the message limit to results that are sent without a message around them.
// Errors are of type *rpcerr.Error.
func CheckResultSize(limit int64, results ...Result) error {
	size := int64(0)
	for i := range results {
		v := results[i].Value
		if size+int64(len(v.Bytes()))+Growth(v) > limit {
			v = Unpack(v)
		}
		size += int64(len(v.Bytes()))
	}
	if size > limit {
		return responseTooLarge(limit).WithExecuted(rpcerr.ExecutedYes)
	}
	return nil
}

// CheckItemSize is like [CheckResultSize] for a stream item. A limit of 0 means none.
func CheckItemSize(limit int64, item codec.Value) *rpcerr.Error {
	if limit > 0 && int64(len(item.Bytes())) > limit {
		return itemTooLarge(limit).WithExecuted(rpcerr.ExecutedYes)
	}
	return nil
}

func itemTooLarge(limit int64) *rpcerr.Error {
	return limitError("message_bytes", limit,
		"stream item exceeds the message size limit of %d bytes; yield smaller items", limit)
}
