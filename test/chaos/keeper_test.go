package chaos_test

import (
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/mpreg/mpreg"
)

// maxKept bounds the memory of long runs: beyond it, the oldest object is verified early and dropped.
// A default scenario stays below it.
const maxKept = 1 << 14

// keeper retains what hooks and functions receive, as application code may, to detect objects that a
// node reuses for another call. It is safe for concurrent use. A nil keeper retains nothing.
type keeper struct {
	mu      sync.Mutex
	objects []keptObject
	report  keptReport
}

type keptObject struct {
	by       string // the hook that received it
	describe func() string
	was      string // its description at that time
}

// keptReport is the result of verifying retained objects.
type keptReport struct {
	Verified map[string]int `json:"verified"` // by hook
	Problems []string       `json:"problems"`
}

// keep retains the object that describe refers to.
func (k *keeper) keep(by string, describe func() string) {
	if k == nil {
		return
	}
	object := keptObject{by, describe, describe()}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.objects = append(k.objects, object); len(k.objects) > maxKept {
		k.release(1)
	}
}

// verify checks and drops all objects, and reports on everything since its last call.
func (k *keeper) verify() keptReport {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.release(len(k.objects))
	report := k.report
	k.objects, k.report = nil, keptReport{}
	return report
}

// release checks and drops the n oldest objects. The caller holds k.mu.
func (k *keeper) release(n int) {
	for _, o := range k.objects[:n] {
		addAll(&k.report.Verified, map[string]int{o.by: 1})
		if now := o.now(); now != o.was {
			k.report.Problems = append(k.report.Problems, fmt.Sprintf("kept by %s:\n  was %.600s\n  is  %.600s", o.by, o.was, now))
		}
	}
	clear(k.objects[:n])
	k.objects = k.objects[n:]
}

// now describes the object again. A recycled one may panic.
func (o keptObject) now() (description string) {
	defer func() {
		if p := recover(); p != nil {
			description = fmt.Sprint("panic: ", p)
		}
	}()
	return o.describe()
}

// sameCall reports a problem if the parts of one object name different calls. Empty ids are unknown.
func (k *keeper) sameCall(by string, ids ...string) {
	ids = slices.Compact(slices.DeleteFunc(ids, func(id string) bool { return id == "" }))
	if k == nil || len(ids) < 2 {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.report.Problems = append(k.report.Problems, fmt.Sprintf("given to %s: a mix of the calls %q", by, ids))
}

// context retains ctx, and separately the headers and locs that it exposes now.
func (k *keeper) context(ctx context.Context, by string) {
	info := mpreg.InfoFromContext(ctx)
	k.sameCall(by, info.Headers[callHeader], callOfTrace(info.Trace))
	k.keep(by, func() string {
		deadline, _ := ctx.Deadline()
		_ = ctx.Err() // it changes, but must not panic
		return fmt.Sprint("context ", deadline.UnixNano(), mpreg.InfoFromContext(ctx), info.Headers, info.Locs)
	})
}

func (k *keeper) invocation(ctx context.Context, by string, in *mpreg.Invocation) {
	var key string
	if len(in.Args) > 0 {
		if v, ok := in.Args[0].Get("key"); ok {
			_ = v.Decode(&key)
		}
	}
	k.sameCall(by, callOfKey(key), in.Headers[callHeader], callOfTrace(mpreg.InfoFromContext(ctx).Trace))
	k.context(ctx, by)
	k.keep(by, func() string {
		return fmt.Sprintln("invocation", in.Function, in.Command, in.Locs, in.OfferLocs, in.Headers, in.Stream,
			describeValues(in.Args), describeFields(in.Kwargs))
	})
}

func (k *keeper) values(by string, values ...mpreg.Value) {
	k.keep(by, func() string { return "values " + describeValues(values) })
}

func (k *keeper) err(by string, err error) {
	if e, ok := err.(*mpreg.Error); ok {
		k.keep(by, func() string { return fmt.Sprintln("error", e, e.Command, e.Function, e.Node, e.Executed, e.Details) })
	}
}

func describeValues(values []mpreg.Value) string {
	var b strings.Builder
	for _, v := range values {
		data := v.Bytes()
		fmt.Fprintf(&b, "%q(%d bytes, %08x) ", data[:min(len(data), 24)], len(data), crc32.ChecksumIEEE(data))
	}
	return b.String()
}

func describeFields(fields map[string]mpreg.Value) string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		b.WriteString(name + "=" + describeValues([]mpreg.Value{fields[name]}))
	}
	return b.String()
}
