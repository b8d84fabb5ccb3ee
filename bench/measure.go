package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// operation is one call. It checks its answer.
type operation func(context.Context) error

// manyCallers is how many callers share a connection where a busy one is
// measured.
const manyCallers = 64

// timedCalls: of many callers one call in so many is timed. If all were, the
// clock would take a few percent of the time of fast calls.
const timedCalls = 16

// measure has a caller repeat each op until end is closed or one of them fails.
// Each makes at least one call.
func measure(ctx context.Context, end <-chan struct{}, ops ...operation) (sample, error) {
	every := timedCalls
	if len(ops) == 1 {
		every = 1
	}
	var running sync.WaitGroup
	var failed atomic.Pointer[error]
	all := make([]caller, len(ops))
	before, start := used(), time.Now()
	for i, op := range ops {
		running.Go(func() {
			var c caller // on the stack, where no other caller counts beside it
			if err := c.repeat(ctx, end, op, every, &failed); err != nil {
				failed.CompareAndSwap(nil, &err)
			}
			all[i] = c
		})
	}
	running.Wait()
	s := sample{Elapsed: time.Since(start), Client: used().since(before)}
	if err := failed.Load(); err != nil {
		return sample{}, *err
	}
	var latencies []time.Duration
	for i := range all {
		s.Calls += all[i].calls
		latencies = append(latencies, all[i].latencies...)
	}
	s.setLatencies(latencies)
	return s, nil
}

// caller is what one of several callers has done.
type caller struct {
	calls     int
	latencies []time.Duration // of the calls that were timed, among them the first
}

// repeat makes calls. It returns the error that ended them early.
func (c *caller) repeat(ctx context.Context, end <-chan struct{}, op operation, every int, failed *atomic.Pointer[error]) error {
	for ; ; c.calls++ {
		timed := c.calls%every == 0
		var start time.Time
		if timed {
			start = time.Now()
		}
		if err := op(ctx); err != nil {
			return err
		}
		if timed {
			c.latencies = append(c.latencies, time.Since(start))
		}
		select {
		case <-end:
			c.calls++
			return nil
		default:
		}
		if failed.Load() != nil {
			return nil // another caller has failed, and reports its error
		}
	}
}

// setLatencies sorts the times of calls and sums them up.
func (s *sample) setLatencies(all []time.Duration) {
	if len(all) == 0 {
		return
	}
	slices.Sort(all)
	s.P50, s.P99, s.Worst = percentile(all, 50), percentile(all, 99), all[len(all)-1]
}

// after returns a channel that is closed when d has passed.
func after(d time.Duration) <-chan struct{} {
	end := make(chan struct{})
	time.AfterFunc(d, func() { close(end) })
	return end
}

// probe is something that is measured again and again.
type probe struct {
	name    string  // in errors
	samples *series // where the samples go
	run     func(context.Context) (sample, error)
}

// interleave runs the probes in turn for a number of rounds. If something slows
// the machine down for a while, all probes suffer alike. Each round starts with
// a different probe, and every other one goes backwards, so that no probe always
// follows the same one.
func interleave(ctx context.Context, rounds int, probes []probe) error {
	for round := range rounds {
		for turn := range probes {
			if round%2 == 1 {
				turn = len(probes) - turn
			}
			p := probes[(round+turn)%len(probes)]
			collected.do()
			s, err := p.run(ctx)
			if err != nil {
				return fmt.Errorf("%s, round %d of %d: %w", p.name, round+1, rounds, err)
			}
			*p.samples = append(*p.samples, s)
		}
	}
	return nil
}

// sample is the result of one measurement. Its fields are exported for JSON.
type sample struct {
	Calls    int   // calls that were served
	Refused  int   // calls that a limit refused
	Failed   int   // calls that failed for another reason
	Payload  int64 // bytes of data that were transferred; only experiments count them
	Elapsed  time.Duration
	P50, P99 time.Duration // of one call
	Worst    time.Duration
	Transfer time.Duration // how long the transfer took that went on meanwhile; zero if there was none
	Client   usage         // of the process that made the calls
	Server   usage         // of the processes that served them, together

	ClientSpent, ServerSpent cpuBreakdown // nil if no profiles were made

	Heap  uint64  // the largest heap of the node's process, in bytes
	Share float64 // 0 to 1: of the calls, that went to one node; or of capacity, that served calls
}

// The figures of a sample, each per call or per second.

func p50(s sample) float64   { return micros(s.P50) }
func p99(s sample) float64   { return micros(s.P99) }
func worst(s sample) float64 { return micros(s.Worst) }

func rate(s sample) float64 { return float64(s.Calls) / s.Elapsed.Seconds() }

func clientAllocs(s sample) float64    { return float64(s.Client.Mallocs) / float64(s.Calls) }
func serverAllocs(s sample) float64    { return float64(s.Server.Mallocs) / float64(s.Calls) }
func clientAllocated(s sample) float64 { return float64(s.Client.Bytes) / float64(s.Calls) }
func serverAllocated(s sample) float64 { return float64(s.Server.Bytes) / float64(s.Calls) }

func allocs(s sample) float64 { return clientAllocs(s) + serverAllocs(s) }

// syscalls returns the reads and writes of a call, at all ends together.
func syscalls(s sample) float64 {
	return float64(s.Client.Syscalls+s.Server.Syscalls) / float64(s.Calls)
}

func clientPeak(s sample) float64 { return float64(s.Client.Peak) }
func serverPeak(s sample) float64 { return float64(s.Server.Peak) }

// cpu returns the CPU time of a call in microseconds, at all ends together.
func cpu(s sample) float64 { return clientCPU(s) + serverCPU(s) }

func clientCPU(s sample) float64 { return micros(s.Client.CPU) / float64(s.Calls) }
func serverCPU(s sample) float64 { return micros(s.Server.CPU) / float64(s.Calls) }

func share(s sample) float64   { return s.Share }
func refused(s sample) float64 { return float64(s.Refused) / s.Elapsed.Seconds() }

// asked returns how many calls were made per second, whether they were served
// or not.
func asked(s sample) float64 { return float64(s.Calls+s.Refused+s.Failed) / s.Elapsed.Seconds() }

func heapMebibytes(s sample) float64 { return float64(s.Heap) / (1 << 20) }

func transferSeconds(s sample) float64 { return s.Transfer.Seconds() }

func micros(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) }

// series are the samples of one probe, one for each round.
type series []sample

// median returns the median of a figure of the samples, 0 if there are none. It
// is not the mean, which a round would spoil in which the machine was busy with
// something else.
func (s series) median(figure func(sample) float64) float64 {
	values := make([]float64, len(s))
	for i, one := range s {
		values[i] = figure(one)
	}
	return median(values)
}

// format returns the median of a figure, or none if there are no samples.
func (s series) format(figure func(sample) float64) string {
	if len(s) == 0 {
		return none
	}
	return number(s.median(figure))
}

// to formats a figure as a multiple of the same figure of base. It takes the median of the
// per-round ratios, because background load slows both sides of a round alike.
func (s series) to(base series, figure func(sample) float64) string {
	var ratios []float64
	for i := range min(len(s), len(base)) {
		if b := figure(base[i]); b > 0 {
			ratios = append(ratios, figure(s[i])/b)
		}
	}
	if len(ratios) == 0 {
		return none
	}
	return ratio(median(ratios), 1)
}

// median sorts values and returns their median. It is 0 if there are none.
func median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	slices.Sort(values)
	middle := len(values) / 2
	if len(values)%2 == 1 {
		return values[middle]
	}
	return (values[middle-1] + values[middle]) / 2
}

// percentile returns the smallest of the sorted values that at least p percent
// of them do not exceed. There must be at least one value.
func percentile(sorted []time.Duration, p int) time.Duration {
	return sorted[max(1, (len(sorted)*p+99)/100)-1]
}
