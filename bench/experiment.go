package main

import (
	"context"
	"time"
)

// experiment is a measurement that is more than the repetition of one operation. It checks its results.
type experiment func(context.Context, task) (sample, error)

// experimentGrace is how long an experiment may overrun before it fails.
const experimentGrace = 2 * time.Minute

// run runs the experiment, but not forever. The context gets no deadline, because both libraries would
// send it with every call.
func (e experiment) run(ctx context.Context, t task) (sample, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watchdog := time.AfterFunc(10*t.Span+experimentGrace, cancel)
	defer watchdog.Stop()
	return e(ctx, t)
}

// The names of the experiments. Their samples count items or values as calls.
const (
	downloadExperiment     = "download"        // streams of a task's Items, or one stream for its Span
	uploadExperiment       = "upload"          // the same in the other direction
	duplexExperiment       = "duplex"          // the same in both directions at once
	pingPongExperiment     = "ping-pong"       // one item each way on an open stream
	resultExperiment       = "result"          // values of a task's Size
	intermediateExperiment = "intermediate"    // the same between two servers
	besideExperiment       = "beside streams"  // see callBesideStreams
	burstExperiment        = "burst"           // see recoverFromBurst
	saturateExperiment     = "saturate"        // see saturate
	amongExperiment        = "among others"    // see fetchAmongOthers
	idleExperiment         = "idle connection" // see idleConnections
)

func serviceExperiments(s service) map[string]experiment {
	return map[string]experiment{
		downloadExperiment: streaming(func(ctx context.Context, f feed) (int, error) {
			return countItems(f.Bytes, s.download(ctx, f))
		}),
		uploadExperiment: streaming(s.upload),
		duplexExperiment: streaming(s.echoFeed),
		pingPongExperiment: func(ctx context.Context, t task) (sample, error) {
			echo, stop, err := s.echoStream(ctx)
			if err != nil {
				return sample{}, err
			}
			defer stop()
			return measure(ctx, after(t.Span), echoed(t.Size, echo))
		},
		resultExperiment: func(ctx context.Context, t task) (sample, error) {
			return transferValues(ctx, t, fetching(s, t.Size))
		},
		intermediateExperiment: func(ctx context.Context, t task) (sample, error) {
			return transferValues(ctx, t, func(ctx context.Context) error {
				n, err := s.fetchOnServer(ctx, t.Size)
				return arrived(n, t.Size, err)
			})
		},
		besideExperiment:   func(ctx context.Context, t task) (sample, error) { return callBesideStreams(ctx, s, t) },
		burstExperiment:    func(ctx context.Context, t task) (sample, error) { return recoverFromBurst(ctx, s, t) },
		saturateExperiment: func(ctx context.Context, t task) (sample, error) { return saturate(ctx, s, t) },
		amongExperiment:    func(ctx context.Context, t task) (sample, error) { return fetchAmongOthers(ctx, s, t) },
	}
}

// streaming returns an experiment that runs one stream after another. Each counts from its start until
// its last item has arrived.
func streaming(transfer func(context.Context, feed) (items int, err error)) experiment {
	return func(ctx context.Context, t task) (sample, error) {
		f := feed{Bytes: t.Size, Items: t.Items}
		if t.Items == 0 {
			f.Span = t.Span
		}
		items := 0
		s, err := measure(ctx, after(t.Span), func(ctx context.Context) error {
			n, err := transfer(ctx, f)
			items += n
			return err
		})
		s.Calls = items
		s.Payload = int64(items) * int64(t.Size)
		return s, err
	}
}

// transferValues repeats an operation that transfers a value of the task's size.
func transferValues(ctx context.Context, t task, op operation) (sample, error) {
	s, err := measure(ctx, after(t.Span), op)
	s.Payload = int64(s.Calls) * int64(t.Size)
	return s, err
}

func fetching(s service, size int) operation {
	return func(ctx context.Context) error {
		data, err := s.fetch(ctx, size)
		return arrived(len(data), size, err)
	}
}
