package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

var slowLink = link{30 * time.Millisecond, 10}

var congestionSection = versus("congestion",
	"A saturated link of 10 Mbit/s (1.25 MB/s) with a round trip of 30 ms:",
	[]match{
		congested("small call beside 8 streams", func(s settings) task {
			return task{Operation: besideExperiment, Size: bulkItem, Callers: 8, Span: 2 * s.span, WarmUp: builtIn}
		},
			figure{"p50, ms", func(s sample) float64 { return p50(s) / 1000 }},
			figure{"max, ms", func(s sample) float64 { return worst(s) / 1000 }},
			figure{"streams, MB/s", throughput.of}),
		congested("burst of expiring results", func(s settings) task {
			return task{Operation: burstExperiment, Size: 50_000, Span: s.span, WarmUp: builtIn}
		}, figure{"recovery, ms", elapsedMillis}),
		overloadedLink(1.2),
		overloadedLink(3),
		congested("2 MB result beside 3 of 100 kB", func(settings) task {
			return task{Operation: amongExperiment, Size: 2_000_000, Callers: 3, WarmUp: builtIn}
		}, figure{"time, ms", elapsedMillis}),
	}).inLinkRounds()

func congested(name string, one func(settings) task, figures ...figure) match {
	return pair(name, mpregCBORService, grpcDefaultService, one, figures...).over(slowLink)
}

func elapsedMillis(s sample) float64 { return micros(s.Elapsed) / 1000 }

func overloadedLink(load float64) match {
	return congested(fmt.Sprintf("%g × capacity", load), func(s settings) task {
		return task{Operation: saturateExperiment, Size: 100_000, Load: load, Span: s.span, WarmUp: builtIn}
	}, figure{"successful, % of capacity", func(s sample) float64 { return 100 * s.Share }})
}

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

// An openLoop starts calls at a multiple of slowLink's capacity, whether or not earlier ones have ended. Each times out
// after the task's span.
type openLoop struct {
	task
	fetch operation
	calls sync.WaitGroup
}

func newOpenLoop(ctx context.Context, s service, t task) (*openLoop, error) {
	l := &openLoop{task: t, fetch: fetching(s, t.Size)}
	return l, l.fetch(ctx) // waits for what is left of the previous round
}

// run starts calls until end is closed. A failure is what the experiments are about, and no error.
func (l *openLoop) run(ctx context.Context, load float64, end <-chan struct{}, succeeded func()) {
	perSecond := load * float64(slowLink.bytesPerSecond()) / float64(l.Size)
	tick := time.NewTicker(time.Duration(float64(time.Second) / perSecond))
	defer tick.Stop()
	for {
		l.calls.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, l.Span)
			defer cancel()
			if l.fetch(ctx) == nil {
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

// recoverFromBurst requests results at twice slowLink's capacity, and then at 80% of it. The sample's
// Elapsed is the time from the end of the burst until a later call has succeeded, or else recoverySpans.
func recoverFromBurst(ctx context.Context, s service, t task) (sample, error) {
	l, err := newOpenLoop(ctx, s, t)
	if err != nil {
		return sample{}, err
	}
	defer l.calls.Wait()
	l.run(ctx, 2, after(burstSpans*t.Span), func() {})
	start := time.Now()
	recovery, recovered := context.WithTimeout(ctx, recoverySpans*t.Span)
	defer recovered()
	l.run(ctx, 0.8, recovery.Done(), recovered)
	return sample{Elapsed: time.Since(start)}, ctx.Err()
}

// saturationSpans is how long saturate lets the backlog build up, and then how long it measures.
const saturationSpans = 6

// saturate requests results at the task's Load. The sample's Share is the part of slowLink's capacity that successful
// calls use.
func saturate(ctx context.Context, s service, t task) (sample, error) {
	l, err := newOpenLoop(ctx, s, t)
	if err != nil {
		return sample{}, err
	}
	defer l.calls.Wait()
	var successes atomic.Int64
	count := func() { successes.Add(1) }
	span := saturationSpans * t.Span
	l.run(ctx, t.Load, after(span), count)
	successes.Store(0)
	l.run(ctx, t.Load, after(span), count)
	bytes := float64(successes.Load()) * float64(t.Size)
	return sample{Elapsed: span, Share: bytes / span.Seconds() / float64(slowLink.bytesPerSecond())}, ctx.Err()
}

// fetchAmongOthers times one result, while each of the task's callers keeps fetching a twentieth of its size.
func fetchAmongOthers(ctx context.Context, s service, t task) (sample, error) {
	smaller := fetching(s, t.Size/20)
	if err := smaller(ctx); err != nil { // waits for what is left of the previous round
		return sample{}, err
	}
	var done atomic.Bool
	var others sync.WaitGroup
	errs := make([]error, t.Callers)
	for i := range errs {
		others.Go(func() {
			for errs[i] == nil && !done.Load() {
				errs[i] = smaller(ctx)
			}
		})
	}
	start := time.Now()
	err := fetching(s, t.Size)(ctx)
	elapsed := time.Since(start)
	done.Store(true)
	others.Wait()
	return sample{Elapsed: elapsed}, errors.Join(err, errors.Join(errs...))
}
