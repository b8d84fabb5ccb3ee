package chaos_test

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
)

// ownCode is the code of errors that functions return because their work says
// so.
const ownCode mpreg.Code = 2001

// wrongCode is the code with which a function reports that it received wrong data.
const wrongCode mpreg.Code = 2002

// work is the first argument of each function. It says what the function must
// do.
type work struct {
	Key      string        `json:"key"`      // the command's key, unique in the scenario
	Seed     uint64        `json:"seed"`     // changes the result
	Takes    time.Duration `json:"takes"`    // how long the function takes
	Size     int           `json:"size"`     // bytes of data in the result
	Items    int           `json:"items"`    // items of a stream
	Via      string        `json:"via"`      // the function that is called for the result, if any
	Stubborn bool          `json:"stubborn"` // the function does not heed its context
	Fails    bool          `json:"fails"`    // the function returns an error with ownCode
	Panics   bool          `json:"panics"`   // a Go function that fails panics instead
	Inner    time.Duration `json:"inner"`    // how long the function Via takes
	Deeper   string        `json:"deeper"`   // the function that Via calls in turn, if any
	Direct   bool          `json:"direct"`   // Go functions call through Server.Client instead of FromContext
	Traced   bool          `json:"traced"`   // the call has the trace that traceOf returns
	Header   bool          `json:"header"`   // the call has its id in callHeader
}

// callHeader is the header that holds the id of a call.
const callHeader = "call"

// traceOf returns a traceparent whose trace id spells the id of a call, which has at most 16 bytes.
func traceOf(id string) string {
	return fmt.Sprintf("00-%x-0000000000000001-01", fmt.Sprintf("%-16s", id))
}

// callOfTrace is the inverse of traceOf. It returns "" if there is no trace.
func callOfTrace(traceparent string) string {
	var id string
	_, _ = fmt.Sscanf(traceparent, "00-%32x", &id)
	return strings.TrimSpace(id)
}

// callOfKey returns the id of the call that a command belongs to.
func callOfKey(key string) string {
	id, _, _ := strings.Cut(key, "/")
	return id
}

// checkCaller returns an error unless the function got exactly the header and trace of its own call.
func (w work) checkCaller(headers map[string]string, traceparent string) error {
	want := map[bool]string{true: callOfKey(w.Key)}
	if header, trace := headers[callHeader], callOfTrace(traceparent); header != want[w.Header] || trace != want[w.Traced] {
		return mpreg.Errorf(wrongCode, "%s got the header of %q and the trace of %q", w.Key, header, trace)
	}
	return nil
}

// result is what functions return, and the items of streams.
type result struct {
	Sum  uint64 `json:"sum"`
	Data string `json:"data"`
}

// compute returns the result of a function with this name. It depends only on
// its arguments, so that the test knows the correct result.
func (w work) compute(function string, inputs any) result {
	h := sha256.New()
	fmt.Fprintf(h, "%s %d ", function, w.Seed)
	if w.Via != "" {
		inputs = []any{w.inner().compute(w.Via, []any{}).tree(), inputs}
	}
	digest(h, inputs)
	return newResult(h, w.Size)
}

// inner returns the work for the function that this one calls.
func (w work) inner() work {
	return work{
		Key: w.Key + "/inner", Seed: w.Seed + 1, Takes: w.Inner, Via: w.Deeper,
		Direct: w.Direct, Traced: w.Traced, Header: w.Header,
	}
}

// onShard returns the work with a result that depends on the shard, unless that is empty.
func (w work) onShard(shard string) work {
	w.Seed += uint64(crc32.ChecksumIEEE([]byte(shard)))
	return w
}

// item returns item n of the stream that a function with this name returns.
func (w work) item(function string, n int) result {
	h := sha256.New()
	fmt.Fprintf(h, "%s %d item %d", function, w.Seed, n)
	return newResult(h, w.Size)
}

// items returns all items, in the form in which a caller that collects them
// gets them.
func (w work) items(function string) any {
	list := make([]any, w.Items)
	for n := range list {
		list[n] = w.item(function, n).tree()
	}
	return list
}

func newResult(h hash.Hash, size int) result {
	r := result{Sum: binary.BigEndian.Uint64(h.Sum(nil))}
	if size > 0 {
		piece := fmt.Sprintf("%016x", r.Sum)
		r.Data = strings.Repeat(piece, size/len(piece)+1)[:size]
	}
	return r
}

// tree returns the result in the form in which functions with a parameter of
// any type see it.
func (r result) tree() any { return map[string]any{"sum": r.Sum, "data": r.Data} }

// digest writes a tree, so that different trees are written differently.
func digest(h hash.Hash, tree any) {
	switch t := tree.(type) {
	case []any:
		fmt.Fprintf(h, "[%d ", len(t))
		for _, x := range t {
			digest(h, x)
		}
	case map[string]any:
		fmt.Fprintf(h, "{%d ", len(t))
		for _, key := range slices.Sorted(maps.Keys(t)) {
			fmt.Fprintf(h, "%q ", key)
			digest(h, t[key])
		}
	case string:
		fmt.Fprintf(h, "%d:", len(t))
		h.Write([]byte(t))
	default: // numbers of any Go type
		fmt.Fprintf(h, "%v ", t)
	}
}

// pause waits for a part of the time that the work takes.
func (w work) pause(ctx context.Context, part int) error {
	if w.Takes <= 0 {
		return nil
	}
	if w.Stubborn {
		ctx = context.WithoutCancel(ctx)
	}
	select {
	case <-time.After(w.Takes / time.Duration(part)):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
