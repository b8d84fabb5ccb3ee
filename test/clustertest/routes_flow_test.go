package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// routeStreamPrograms covers the flow control of streams, and how streams end.
func routeStreamPrograms() []routeProgram {
	reports := make(routeReports, 1)
	chunk := strings.Repeat("x", 100_000)
	var produced atomic.Int64
	var failingInput iter.Seq2[int, error] = func(yield func(int, error) bool) {
		for i := range 5 {
			if !yield(i, nil) {
				return
			}
		}
		testkit.Pass(time.Second) // The error cancels the call, which would discard unread items.
		yield(0, errRouteRegistered)
	}
	return []routeProgram{
		{
			name:     "error after items",
			function: func() iter.Seq2[int, error] { return routeItems(500, 1, errRouteRegistered) },
			caller:   routeStream(nil),
			want:     "500 received, code 2701/yes",
		},
		{
			name: "producer runs ahead",
			function: func() iter.Seq2[int, error] {
				return func(yield func(int, error) bool) {
					for yield(1, nil) {
						produced.Add(1)
					}
				}
			},
			caller: func(ctx context.Context, c *mpreg.Client) string {
				for _, err := range c.Stream(ctx, "f") {
					if err != nil {
						return routeStatus(err)
					}
					testkit.Pass(time.Second)
					break
				}
				return fmt.Sprintf("%d produced", produced.Load())
			},
		},
		{
			name:     "timeout while reading",
			function: func() iter.Seq2[int, error] { return routeItems(10, 1, nil) },
			caller: routeStream(func(int) {
				testkit.Pass(time.Second)
			}).with(mpreg.Timeout(2500 * time.Millisecond)),
			want: "3 received, deadline_exceeded/yes",
		},
		{
			name:     "calls while reading",
			function: func() iter.Seq2[string, error] { return routeItems(300, chunk[:50_000], nil) },
			caller: func(ctx context.Context, c *mpreg.Client) string {
				calls := 0
				for _, err := range c.Stream(ctx, "f") {
					if err != nil {
						return routeStatus(err)
					}
					_, err = c.Call(ctx, "echo", 1)
					if err != nil {
						return routeStatus(err)
					}
					calls++
				}
				return fmt.Sprintf("%d calls", calls)
			},
			want: "300 calls",
		},
		{
			name:     "slow reader",
			function: func() iter.Seq2[string, error] { return routeItems(100, chunk, nil) },
			caller: routeStream(func(received int) {
				if received == 1 {
					testkit.Pass(2 * time.Minute)
				}
			}),
			want: "100 received, ok",
		},
		{
			name: "error in an input stream",
			function: func(input iter.Seq2[int, error]) {
				received := 0
				for _, err := range input {
					if err != nil {
						matches := errors.Is(err, errRouteRegistered)
						reports <- fmt.Sprintf("%d received, has the caller's error: %t", received, matches)
						return
					}
					received++
				}
			},
			caller: reports.afterCall(failingInput),
			want:   "canceled/yes, 5 received, has the caller's error: false",
		},
	}
}

// routeAdmissionPrograms covers calls that a node queues or rejects.
func routeAdmissionPrograms() []routeProgram {
	return []routeProgram{
		{
			name:     "full queue",
			function: mpreg.Func(func() { testkit.Pass(time.Second) }, mpreg.MaxConcurrent(2)),
			caller:   routeConcurrentCalls(20),
			want:     "map[ok:10 resource_exhausted/no:10]",
		},
		{
			name:     "5000 concurrent calls",
			function: func() { testkit.Pass(time.Second) },
			caller:   routeConcurrentCalls(5000),
		},
		{
			name:     "graph wider than the queue",
			function: mpreg.Func(func(int) { testkit.Pass(time.Second) }, mpreg.MaxConcurrent(2)),
			caller: func(ctx context.Context, c *mpreg.Client) string {
				request := mpreg.NewRequest()
				for i := range 40 {
					request.Add("f", i)
				}
				_, err := c.Do(ctx, request)
				return routeStatus(err)
			},
			want: "ok",
		},
		{
			name:     "timeout in the queue",
			function: mpreg.Func(func() { testkit.Pass(time.Minute) }, mpreg.MaxConcurrent(1)),
			caller: func(ctx context.Context, c *mpreg.Client) string {
				go c.Call(ctx, "f") // This call occupies the function's only slot.
				testkit.Pass(time.Second)
				_, err := c.With(mpreg.Timeout(time.Second)).Call(ctx, "f")
				testkit.Pass(time.Minute) // The first call must finish before the cluster stops.
				return routeStatus(err)
			},
		},
		{
			name:     "sharded function without a key",
			function: mpreg.Func(func() {}, mpreg.Sharded()),
			caller:   routeCall(),
			want:     "invalid_request/no",
		},
		{
			name:     "wrong cluster",
			function: func() {},
			caller:   routeCall().with(mpreg.WithClusterID("other")),
			want:     "wrong_cluster/no",
		},
	}
}

// routeItems returns a stream that yields item n times, and then finalErr unless that is nil.
func routeItems[T any](n int, item T, finalErr error) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for range n {
			if !yield(item, nil) {
				return
			}
		}
		if finalErr != nil {
			yield(item, finalErr)
		}
	}
}

// routeStream returns a caller that reads a stream, and reports the number of items and the final status.
// afterItem may be nil.
func routeStream(afterItem func(received int)) routeCaller {
	return func(ctx context.Context, c *mpreg.Client) string {
		received := 0
		for _, err := range c.Stream(ctx, "f") {
			if err != nil {
				return fmt.Sprintf("%d received, %s", received, routeStatus(err))
			}
			received++
			if afterItem != nil {
				afterItem(received)
			}
		}
		return fmt.Sprintf("%d received, ok", received)
	}
}

// routeConcurrentCalls returns a caller that makes n calls at once, and counts them by status.
func routeConcurrentCalls(n int) routeCaller {
	return func(ctx context.Context, c *mpreg.Client) string {
		statuses := make(chan string)
		for range n {
			go func() {
				_, err := c.Call(ctx, "f")
				statuses <- routeStatus(err)
			}()
		}
		counts := make(map[string]int)
		for range n {
			status := <-statuses
			counts[status]++
		}
		return fmt.Sprint(counts)
	}
}
