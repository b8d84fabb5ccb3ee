package main

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg"
)

// The rows of rejectionSection: how many calls a node gets.
const (
	rejectionFull = "saturated"
	rejectionOnce = "1 × capacity"
	rejectionTen  = "10 × capacity"
)

var rejectionSection = section{
	name: "rejection", rows: []string{rejectionFull, rejectionOnce, rejectionTen}, contenders: []contender{rejectionNode}, run: runRejection, stretch: longRounds,
}

// rejectionNode is the node that is overloaded. Its callers are in the process
// that prints the tables.
var rejectionNode = contender{name: "node", servers: []server{mpregNode(mpreg.Config{}, nil, registerSpin)}}

// rejectionLoads are the rows in which calls come whether or not the node keeps up.
// Their values are multiples of what it serves.
var rejectionLoads = map[string]float64{rejectionOnce: 1, rejectionTen: 10}

// The functions of a node that is overloaded.
const (
	spinFunction  = "spin"  // bytes → the length: costs CPU time
	watchFunction = "watch" // starts to watch the heap
	heapFunction  = "heap"  // → the most bytes that were on the heap since then
)

const (
	spinTime         = time.Millisecond // CPU time of one call
	rejectionQueue   = 16               // how many calls wait for each one that runs
	rejectionPayload = 1 << 10          // bytes of an argument
	rejectionClients = 4                // connections
	rejectionCallers = 64               // on each connection, for each call that runs; far more than the node accepts
)

// rejectionPlaces is how many calls run at a time: the node gets half of the
// cores, and its callers the others.
func rejectionPlaces() int { return max(1, runtime.NumCPU()/2) }

// registerSpin registers the functions of the serving process.
func registerSpin(s *mpreg.Server) error {
	turns := spinTurns(spinTime)
	places := rejectionPlaces()
	spinning := mpreg.Func(func(data []byte) int { spin(turns); return len(data) },
		mpreg.MaxConcurrent(places), mpreg.MaxQueued(rejectionQueue*places))
	var heap heapWatch
	for name, fn := range map[string]any{spinFunction: spinning, watchFunction: heap.begin, heapFunction: heap.end} {
		if err := s.Register(name, fn); err != nil {
			return err
		}
	}
	return nil
}

// spin uses CPU time. Each turn takes the same time.
func spin(turns int) {
	x := uint64(turns)
	for range turns {
		x ^= x << 13
		x ^= x >> 7
		x ^= x << 17
	}
	spun.Store(x)
}

// spun takes the result of spin, so that the compiler can't leave the
// computation out.
var spun atomic.Uint64

// spinTurns returns how many turns take d, by the fastest of several tries: in
// the others the core did something else as well.
func spinTurns(d time.Duration) int {
	const turns = 1 << 20
	best := time.Duration(1<<63 - 1)
	for range 10 {
		start := time.Now()
		spin(turns)
		best = min(best, time.Since(start))
	}
	return max(1, int(turns*float64(d)/float64(max(best, 1))))
}

// rejectionResult is what was measured for a row.
type rejectionResult struct {
	name string
	series
}

// runRejection measures what a node still serves when it gets more calls than it
// can serve. What it can serve is always measured, even if that row was not
// chosen, because the other rows are multiples of it.
func runRejection(ctx context.Context, s settings, rows []string) (tables []table, err error) {
	var open closers
	defer open.closeInto(&err)
	node, err := startProcess(ctx, localhost, part{Section: "rejection", Contender: rejectionNode.name})
	if err != nil {
		return nil, err
	}
	open = append(open, node)
	var clients []*mpreg.Client
	for range 1 + rejectionClients {
		c, err := connectNode(ctx, node.address, cbor)
		if err != nil {
			return nil, err
		}
		open, clients = append(open, c), append(clients, c)
	}
	control, ops := clients[0], spinOn(clients[1:])
	full := &rejectionResult{name: rejectionFull}
	results := []*rejectionResult{full}
	probes := []probe{watched(&full.series, rejectionFull, control, func(ctx context.Context) (*journal, time.Duration) {
		return crowd(ctx, fullLoad(ops), after(s.span))
	})}
	if err := interleave(ctx, 1, probes); err != nil {
		return nil, err
	}
	for _, row := range rows {
		factor, ok := rejectionLoads[row]
		if !ok {
			continue
		}
		r := &rejectionResult{name: row}
		results = append(results, r)
		probes = append(probes, watched(&r.series, row, control, func(ctx context.Context) (*journal, time.Duration) {
			return offer(ctx, slices.Repeat(ops, rejectionCallers*rejectionPlaces()), factor*full.median(rate), s.span)
		}))
	}
	if err := interleave(ctx, s.rounds, probes); err != nil {
		return nil, err
	}
	return []table{rejectionTable(results)}, nil
}

// fullLoad returns enough callers to keep the node busy, but not so many that
// any is refused: while some calls run, the same number waits, and the answers
// of others are on their way.
func fullLoad(ops []operation) []operation {
	callers := make([]operation, 3*rejectionPlaces())
	for i := range callers {
		callers[i] = ops[i%len(ops)]
	}
	return callers
}

// spinOn returns an operation for each client that costs the node CPU time.
func spinOn(clients []*mpreg.Client) (ops []operation) {
	data := make([]byte, rejectionPayload)
	for _, c := range clients {
		ops = append(ops, func(ctx context.Context) error {
			n, err := mpreg.Call[int](ctx, c, spinFunction, data)
			if err == nil && n != len(data) {
				err = fmt.Errorf("sent %d bytes, but the node received %d", len(data), n)
			}
			return err
		})
	}
	return ops
}

// watched returns a probe of a load during which the node watches its heap. It
// fails if any call fails for another reason than a limit.
func watched(samples *series, row string, node *mpreg.Client, load func(context.Context) (*journal, time.Duration)) probe {
	return probe{"rejection/" + row, samples, func(ctx context.Context) (sample, error) {
		if _, err := node.Call(ctx, watchFunction); err != nil {
			return sample{}, err
		}
		j, elapsed := load(ctx)
		if j.why != nil {
			return sample{}, j.why
		}
		s := j.sample(elapsed)
		var err error
		s.Heap, err = mpreg.Call[uint64](ctx, node, heapFunction)
		return s, err
	}}
}

func rejectionTable(results []*rejectionResult) table {
	t := table{
		title: fmt.Sprintf("A function that uses %v of CPU time, with a concurrency limit of %d and a queue of %d. Calls carry %d B over %d connections, and the node runs in its own process:",
			spinTime, rejectionPlaces(), rejectionQueue*rejectionPlaces(), rejectionPayload, rejectionClients),
		columns: []string{
			"load", "offered/s", "served/s", "vs " + rejectionFull, "rejected/s", "p50, µs", "p99, µs", "vs " + rejectionFull, "peak heap, MiB",
		},
	}
	full := results[0]
	for _, r := range results {
		t.add(r.name, number(r.median(asked)), number(r.median(rate)), ratio(r.median(rate), full.median(rate)), number(r.median(refused)),
			number(r.median(p50)), number(r.median(p99)), ratio(r.median(p99), full.median(p99)), number(r.median(heapMebibytes)))
	}
	return t
}
