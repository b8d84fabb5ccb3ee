package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
)

// routeContextPrograms covers the values and the lifetime of a function's context.
func routeContextPrograms() []routeProgram {
	type tenantKey struct{}
	reports := make(routeReports, 1)
	var firstCanceled atomic.Bool
	return []routeProgram{
		{
			name:     "context value",
			want:     "<nil>",
			function: func(ctx context.Context) any { return ctx.Value(tenantKey{}) },
			caller: func(ctx context.Context, c *mpreg.Client) string {
				ctx = context.WithValue(ctx, tenantKey{}, "tenant")
				return routeResult(mpreg.Call[any](ctx, c, "f"))
			},
		},
		{
			name: "deadline",
			function: func(ctx context.Context) string {
				deadline, _ := ctx.Deadline()
				return time.Until(deadline).Round(100 * time.Millisecond).String()
			},
			caller: routeCall().with(mpreg.Timeout(time.Second)),
			want:   `"1s"`,
		},
		{
			name: "error at the deadline",
			function: func(ctx context.Context) {
				<-ctx.Done()
				reports <- ctx.Err().Error()
			},
			caller: reports.afterCall().with(mpreg.Timeout(time.Second)),
			want:   "deadline_exceeded/maybe, context deadline exceeded",
		},
		{
			name: "cancellation cause",
			function: func(ctx context.Context) {
				<-ctx.Done()
				matches := errors.Is(context.Cause(ctx), errRouteRegistered)
				reports <- fmt.Sprintf("has the caller's cause: %t", matches)
			},
			caller: func(ctx context.Context, c *mpreg.Client) string {
				ctx, cancel := context.WithCancelCause(ctx)
				time.AfterFunc(time.Second, func() { cancel(errRouteRegistered) })
				c.Call(ctx, "f") // Only the function's view of the cancellation matters.
				return reports.next()
			},
		},
		{
			name: "after the call",
			function: func(ctx context.Context) {
				context.AfterFunc(ctx, func() { reports <- "context canceled" })
			},
			caller: reports.afterCall(),
			want:   "ok, context canceled",
		},
		{
			name: "during the next command",
			function: func(ctx context.Context, step string) string {
				if step == "first" {
					context.AfterFunc(ctx, func() { firstCanceled.Store(true) })
					return "second"
				}
				testkit.Pass(time.Second)
				return fmt.Sprintf("first context canceled: %t", firstCanceled.Load())
			},
			caller: func(ctx context.Context, c *mpreg.Client) string {
				request := mpreg.NewRequest()
				first := request.Add("f", "first")
				second := request.Add("f", first)
				response, err := c.Do(ctx, request)
				if err != nil {
					return routeStatus(err)
				}
				return routeResult(mpreg.Get[string](response, second))
			},
			want: `"first context canceled: false"`,
		},
		{
			name: "detached call",
			function: func(ctx context.Context) {
				detached := context.WithoutCancel(ctx)
				time.AfterFunc(time.Second, func() {
					client := mpreg.FromContext(detached)
					reports <- routeResult(mpreg.Call[int](detached, client, "echo", 1))
				})
			},
			caller: reports.afterCall(),
			want:   "ok, 1",
		},
	}
}

// routeMetadataPrograms covers what accompanies a call: its Info, headers, key and events.
func routeMetadataPrograms() []routeProgram {
	const traceparent = "00-11111111111111111111111111111111-2222222222222222-01"
	reports := make(routeReports, 2)
	reportRequestID := func(ctx context.Context) { reports <- mpreg.InfoFromContext(ctx).Request }
	return []routeProgram{
		{
			name: "Identity.Name and Claims",
			function: routeInfo(func(info mpreg.Info) any {
				return fmt.Sprintf("name=%s claims=%v", info.Identity.Name, info.Identity.Claims)
			}),
			caller: routeCall(),
		},
		{
			name:     "Identity.Worker",
			want:     "false",
			function: routeInfo(func(info mpreg.Info) any { return info.Identity.Worker }),
			caller:   routeCall(),
		},
		{
			name: "Info.Peer",
			function: routeInfo(func(info mpreg.Info) any {
				host, _, _ := strings.Cut(info.Peer, ":")
				return host
			}),
			caller: routeCall(),
		},
		{
			name: "Info.Request",
			function: routeInfo(func(info mpreg.Info) any {
				if strings.HasPrefix(info.Request, "local-") {
					return "a local ID"
				}
				if _, err := strconv.ParseUint(info.Request, 10, 64); err == nil {
					return "a number"
				}
				return info.Request
			}),
			caller: routeCall(),
		},
		{
			name:     "Info.Request in a graph",
			function: reportRequestID,
			caller: func(ctx context.Context, c *mpreg.Client) string {
				request := mpreg.NewRequest()
				request.Add("f")
				request.Add("f")
				_, err := c.Do(ctx, request)
				if err != nil {
					return routeStatus(err)
				}
				first := <-reports
				second := <-reports
				return fmt.Sprintf("same ID: %t", first == second)
			},
			want: "same ID: true",
		},
		{
			name:     "Info.Request of a parsed request",
			function: reportRequestID,
			caller: func(ctx context.Context, c *mpreg.Client) string {
				request, err := mpreg.ParseRequest([]byte(`{"u":"order-7","cmds":[{"name":"a","fun":"f"}]}`))
				if err != nil {
					return routeStatus(err)
				}
				_, err = c.Do(ctx, request)
				if err != nil {
					return routeStatus(err)
				}
				id := <-reports
				return fmt.Sprintf("keeps its ID: %t", id == "order-7")
			},
			want: "keeps its ID: false",
		},
		{
			name:     "Info.Pinned",
			function: routeInfo(func(info mpreg.Info) any { return info.Pinned }),
			caller:   routeCall().with(mpreg.OnNode("node-0")),
			want:     "true",
		},
		{
			name:     "Info.Headers",
			function: routeInfo(func(info mpreg.Info) any { return info.Headers }),
			caller:   routeCall().with(mpreg.Header("A", "é"), mpreg.Header("empty", "")),
			want:     `map[string]interface {}{"A":"é", "empty":""}`,
		},
		{
			name:     "Info.Trace",
			function: routeInfo(func(info mpreg.Info) any { return info.Trace }),
			caller:   routeCall().with(mpreg.Header("traceparent", traceparent)),
			want:     strconv.Quote(traceparent),
		},
		{
			name:     "long header",
			function: func() {},
			caller:   routeCall().with(mpreg.Header("a", strings.Repeat("x", 9000))),
			want:     "resource_exhausted/no",
		},
		{
			name:     "binary header",
			function: func() {},
			caller:   routeCall().with(mpreg.Header("a", "\xff")),
			want:     "invalid_request/no",
		},
		{
			name:     "binary key",
			function: func() {},
			caller:   routeCall().with(mpreg.Key("\xff")),
			want:     "invalid_request/no",
		},
		{
			name:     "events",
			function: func() {},
			caller: func(ctx context.Context, c *mpreg.Client) string {
				var events []string
				record := mpreg.OnEvent(func(event mpreg.Event) {
					events = append(events, fmt.Sprintf("%v with %d bytes", event.Kind, event.Bytes))
				})
				_, err := c.With(record).Call(ctx, "f")
				if err != nil {
					return routeStatus(err)
				}
				return strings.Join(events, ", ")
			},
			want: "started with 0 bytes, finished with 4 bytes",
		},
	}
}

// routeAuthorizerPrograms covers an entry authorizer that modifies a call.
func routeAuthorizerPrograms() []routeProgram {
	tenantHeader := routeInfo(func(info mpreg.Info) any { return info.Headers["tenant"] })
	rewriteHeader := mpreg.WithEntryAuthorizer(func(_ context.Context, inv *mpreg.Invocation) error {
		if inv.Function == "f" {
			inv.Headers["tenant"] = "rewritten"
		}
		return nil
	})
	echo := func(text string) string { return text }
	rewriteArgument := mpreg.WithEntryAuthorizer(func(_ context.Context, inv *mpreg.Invocation) (err error) {
		if inv.Function == "f" {
			inv.Args[0], err = codec.Encode(codec.JSON{}, "rewritten")
		}
		return err
	})
	return []routeProgram{
		{
			name:     "header without an entry authorizer",
			function: tenantHeader,
			caller:   routeCall().with(mpreg.Header("tenant", "original")),
			want:     `"original"`,
		},
		{
			name:        "header with an entry authorizer",
			function:    tenantHeader,
			caller:      routeCall().with(mpreg.Header("tenant", "original")),
			nodeOptions: []mpreg.ServerOption{rewriteHeader},
		},
		{
			name:     "argument without an entry authorizer",
			function: echo,
			caller:   routeCall("original"),
			want:     `"original"`,
		},
		{
			name:        "argument with an entry authorizer",
			function:    echo,
			caller:      routeCall("original"),
			nodeOptions: []mpreg.ServerOption{rewriteArgument},
		},
	}
}

// routeInfo returns a function whose result is the part of its Info that pick selects.
func routeInfo(pick func(mpreg.Info) any) func(context.Context) any {
	return func(ctx context.Context) any { return pick(mpreg.InfoFromContext(ctx)) }
}
