package main

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

var slowLink = link{30 * time.Millisecond, 10}

var congestionSection = versus("congestion",
	"A saturated link of 10 Mbit/s (1.25 MB/s) with a round trip of 30 ms:",
	[]matchup{
		{
			name: "small call beside 8 streams", link: slowLink, mpreg: mpregCBORService, grpc: grpcDefaultService,
			task: func(s settings) task {
				return task{Operation: besideExperiment, Size: bulkItem, Callers: 8, Span: 2 * s.span, WarmUp: builtIn}
			},
			figures: []figure{
				{"p50, ms", func(s sample) float64 { return p50(s) / 1000 }},
				{"max, ms", func(s sample) float64 { return worst(s) / 1000 }},
				{"streams, MB/s", throughput.of},
			},
		},
		{
			name: "burst of expiring results", link: slowLink, mpreg: mpregCBORService, grpc: grpcDefaultService,
			task: func(s settings) task {
				return task{Operation: burstExperiment, Size: 50_000, Span: s.span, WarmUp: builtIn}
			},
			figures: []figure{{"recovery, ms", func(s sample) float64 { return micros(s.Elapsed) / 1000 }}},
		},
	}).inLinkRounds()

// callBesideStreams measures one caller's small calls while each of the task's callers reads an endless
// stream. The streams start half a span earlier, to fill the link.
func callBesideStreams(ctx context.Context, s service, t task) (sample, error) {
	small := echoed(smallItem, s.echo)
	if err := small(ctx); err != nil { // waits for what is left of the previous round
		return sample{}, err
	}
	streaming, stop := context.WithCancel(ctx)
	var received atomic.Int64
	var running sync.WaitGroup
	errs := make([]error, t.Callers)
	for i := range errs {
		running.Go(func() { errs[i] = readEndlessly(streaming, s, t.Size, &received) })
	}
	<-after(t.Span / 2)
	before := received.Load()
	result, err := measure(ctx, after(t.Span), small)
	result.Payload = received.Load() - before
	stop()
	running.Wait()
	return result, errors.Join(err, errors.Join(errs...))
}

// readEndlessly reads a stream until ctx is canceled, and counts its bytes.
func readEndlessly(ctx context.Context, s service, itemBytes int, received *atomic.Int64) error {
	_, err := countItems(itemBytes, func(yield func(Message, error) bool) {
		for item, err := range s.download(ctx, feed{Bytes: itemBytes}) {
			received.Add(int64(len(item.Data)))
			if !yield(item, err) {
				return
			}
		}
	})
	if ctx.Err() != nil {
		return nil //nolint:nilerr // cancellation is the only way to end the stream
	}
	return err
}

// The durations of recoverFromBurst, in spans. Calls time out after one span.
const (
	burstSpans    = 3
	recoverySpans = 10
)

// recoverFromBurst requests results at twice slowLink's capacity, and then at 80% of it. The sample's
// Elapsed is the time from the end of the burst until a later call has succeeded, or else recoverySpans.
func recoverFromBurst(ctx context.Context, s service, t task) (sample, error) {
	fetch := fetching(s, t.Size)
	if err := fetch(ctx); err != nil { // waits for what is left of the previous round
		return sample{}, err
	}
	var calls sync.WaitGroup
	defer calls.Wait()
	// load starts calls until end is closed. A failure is what the experiment is about, and no error.
	load := func(utilization float64, end <-chan struct{}, succeeded func()) {
		perSecond := utilization * float64(slowLink.bytesPerSecond()) / float64(t.Size)
		tick := time.NewTicker(time.Duration(float64(time.Second) / perSecond))
		defer tick.Stop()
		for {
			calls.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, t.Span)
				defer cancel()
				if fetch(ctx) == nil {
					succeeded()
				}
			})
			select {
			case <-tick.C:
			case <-end:
				return
			}
		}
	}
	load(2, after(burstSpans*t.Span), func() {})
	start := time.Now()
	recovery, recovered := context.WithTimeout(ctx, recoverySpans*t.Span)
	defer recovered()
	load(0.8, recovery.Done(), recovered)
	return sample{Elapsed: time.Since(start)}, ctx.Err()
}
