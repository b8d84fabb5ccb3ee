package main

import (
	"slices"
	"strings"

	"github.com/google/pprof/profile"
)

// cpuBreakdown is CPU time in nanoseconds, by the name of a purpose.
type cpuBreakdown map[string]int64

// purpose is what a process does with its time. A sample of a profile belongs to
// the first purpose that has one of its functions.
type purpose struct {
	name string
	in   []string // the beginnings of the names of functions
}

// Purposes that count wherever one of their functions is on the stack, because
// what is above them are parts of the same work.
var deepPurposes = []purpose{
	{"allocation and GC", []string{
		"runtime.mallocgc", "runtime.gc", "runtime.bgsweep", "runtime.bgscavenge", "runtime.wbBufFlush", "runtime.growslice", "runtime.newobject",
	}},
	{"socket reads", []string{"internal/poll.(*FD).Read", "internal/poll.(*FD).RawRead"}},
	{"socket writes", []string{"internal/poll.(*FD).Write", "internal/poll.(*FD).RawWrite"}},
	{"scheduling, stack growth, locks", []string{
		"runtime.schedule", "runtime.mcall", "runtime.goready", "runtime.ready", "runtime.findRunnable", "runtime.wakep", "runtime.mstart",
		"runtime.newproc", "runtime.newstack", "runtime.copystack", "runtime.selectgo", "runtime.chan", "runtime.send", "runtime.recv", "runtime.sem", "runtime.lock", "runtime.unlock",
		"sync.(*Mutex)", "sync.(*RWMutex)", "sync.(*Cond)", "internal/sync.(*Mutex)",
	}},
}

// Purposes of the innermost function that is in one of these packages.
var purposes = []purpose{
	{"value encoding and decoding", []string{"github.com/mpreg/mpreg/codec.", "encoding/", "github.com/fxamacker/cbor", "github.com/mpreg/mpreg/bench/echopb."}},
	{"websocket", []string{"github.com/gorilla/websocket."}},
	{"framing", []string{"github.com/mpreg/mpreg/internal/link.", "github.com/mpreg/mpreg/internal/rpc.", "github.com/mpreg/mpreg/internal/wire."}},
	{"function invocation", []string{"github.com/mpreg/mpreg/internal/gofunc.", "reflect.Value.Call", "reflect.Value.call"}},
	{"routing, admission, dispatch", []string{"github.com/mpreg/mpreg.", "github.com/mpreg/mpreg/internal/", "net/rpc."}},
	{"benchmark harness", []string{"main.", "github.com/mpreg/mpreg/bench."}},
}

// otherPurpose is that of all other samples.
const otherPurpose = "other"

// parseCPUProfile sums up a CPU profile.
func parseCPUProfile(data []byte) (cpuBreakdown, error) {
	p, err := profile.ParseData(data)
	if err != nil {
		return nil, err
	}
	all := make(cpuBreakdown)
	for _, s := range p.Sample {
		var stack []string // from the innermost function to the outermost
		for _, location := range s.Location {
			for _, line := range location.Line {
				stack = append(stack, line.Function.Name)
			}
		}
		all[purposeOf(stack)] += s.Value[len(s.Value)-1]
	}
	return all, nil
}

func purposeOf(stack []string) string {
	for _, p := range deepPurposes {
		if slices.ContainsFunc(stack, p.has) {
			return p.name
		}
	}
	for _, function := range stack {
		if i := slices.IndexFunc(purposes, func(p purpose) bool { return p.has(function) }); i >= 0 {
			return purposes[i].name
		}
	}
	return otherPurpose
}

func (p purpose) has(function string) bool {
	return slices.ContainsFunc(p.in, func(start string) bool { return strings.HasPrefix(function, start) })
}

// plus returns the sum of two spendings.
func (s cpuBreakdown) plus(other cpuBreakdown) cpuBreakdown {
	sum := make(cpuBreakdown)
	for _, one := range []cpuBreakdown{s, other} {
		for name, time := range one {
			sum[name] += time
		}
	}
	return sum
}

// share returns the part of the time that was spent for a purpose, 0 to 1.
func (s cpuBreakdown) share(purpose string) float64 {
	all := int64(0)
	for _, time := range s {
		all += time
	}
	if all == 0 {
		return 0
	}
	return float64(s[purpose]) / float64(all)
}
