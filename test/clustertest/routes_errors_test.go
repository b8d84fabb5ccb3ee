package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg"
)

// errRouteRegistered is a sentinel that TestRoutesAgree registers.
var errRouteRegistered = errors.New("registered")

// routeStockError is an error type that TestRoutesAgree registers.
type routeStockError struct{ Left int }

func (*routeStockError) Error() string { return "out of stock" }

// routeErrorPrograms covers what a caller can learn from a function's error.
func routeErrorPrograms() []routeProgram {
	errUnregistered := errors.New("unregistered")
	errCoded := mpreg.Errorf(2705, "coded")
	var runs atomic.Int64

	failWith := func(err error) func() error {
		return func() error { return fmt.Errorf("wrapped: %w", err) }
	}
	failWithDetails := func(details map[string]any) func() error {
		return func() error { return &mpreg.Error{Code: 2709, Message: "failed", Details: details} }
	}
	return []routeProgram{
		{
			name:     "panic",
			function: func() { panic(errUnregistered) },
			caller:   routeErrorIs(errUnregistered),
			want:     "internal/yes, does not match",
		},
		{
			name:     "unregistered sentinel",
			want:     "failed/yes, does not match",
			function: failWith(errUnregistered),
			caller:   routeErrorIs(errUnregistered),
		},
		{
			name:     "fs.ErrNotExist",
			want:     "failed/yes, does not match",
			function: failWith(fs.ErrNotExist),
			caller:   routeErrorIs(fs.ErrNotExist),
		},
		{
			name:     "io.EOF",
			want:     "failed/yes, does not match",
			function: failWith(io.EOF),
			caller:   routeErrorIs(io.EOF),
		},
		{
			name:     "context.DeadlineExceeded",
			want:     "failed/yes, does not match",
			function: failWith(context.DeadlineExceeded),
			caller:   routeErrorIs(context.DeadlineExceeded),
		},
		{
			name:     "context.Canceled",
			want:     "failed/yes, does not match",
			function: failWith(context.Canceled),
			caller:   routeErrorIs(context.Canceled),
		},
		{
			name:     "os.ErrDeadlineExceeded",
			want:     "failed/yes, does not match",
			function: failWith(os.ErrDeadlineExceeded),
			caller:   routeErrorIs(os.ErrDeadlineExceeded),
		},
		{
			name:     "registered sentinel",
			function: failWith(errRouteRegistered),
			caller:   routeErrorIs(errRouteRegistered),
			want:     "code 2701/yes, matches",
		},
		{
			name:     "sentinel with a code",
			function: failWith(errCoded),
			caller:   routeErrorIs(errCoded),
			want:     "code 2705/yes, matches",
		},
		{
			name:     "bare code",
			function: failWith(mpreg.NotFound),
			caller:   routeErrorIs(mpreg.NotFound),
			want:     "not_found/yes, matches",
		},
		{
			name: "inner code",
			want: "internal/yes, does not match",
			function: func(ctx context.Context) error {
				_, err := mpreg.FromContext(ctx).Call(ctx, "absent")
				return mpreg.Errorf(mpreg.Internal, "lookup: %w", err)
			},
			caller: routeErrorIs(mpreg.NotFound),
		},
		{
			name: "joined codes",
			want: "invalid_argument/yes, does not match",
			function: failWith(errors.Join(
				mpreg.Errorf(mpreg.InvalidArgument, "first"),
				mpreg.Errorf(mpreg.NotFound, "second"),
			)),
			caller: routeErrorIs(mpreg.NotFound),
		},
		{
			name:     "registered type",
			function: failWith(&routeStockError{Left: 3}),
			caller: routeErrorAs(func(err *routeStockError) string {
				return fmt.Sprintf("%d left", err.Left)
			}),
			want: "3 left",
		},
		{
			name: "types of details",
			want: "int64, []interface {}, int64, string, float64, map[string]interface {}",
			function: failWithDetails(map[string]any{
				"int":      1,
				"list":     []string{"a"},
				"duration": time.Second,
				"bytes":    []byte{1},
				"float":    2.0,
				"struct":   routeStockError{Left: 1},
			}),
			caller: routeErrorAs(func(err *mpreg.Error) string {
				var types []string
				for _, key := range []string{"int", "list", "duration", "bytes", "float", "struct"} {
					types = append(types, fmt.Sprintf("%T", err.Details[key]))
				}
				return strings.Join(types, ", ")
			}),
		},
		{
			name:     "keys of details",
			function: failWithDetails(map[string]any{"own": 1}),
			caller: routeErrorAs(func(err *mpreg.Error) string {
				return fmt.Sprint(slices.Sorted(maps.Keys(err.Details)))
			}),
		},
		{
			name:     "long message",
			function: failWith(errors.New(strings.Repeat("x", 200_000))),
			caller: routeErrorAs(func(err *mpreg.Error) string {
				return strconv.Itoa(len(err.Message))
			}),
			want: strconv.Itoa(len("wrapped: ") + 200_000),
		},
		{
			name: "function claims that it did not run",
			function: mpreg.Func(func() error {
				runs.Add(1)
				return &mpreg.Error{Code: mpreg.Unavailable, Executed: mpreg.ExecutedNo}
			}, mpreg.Idempotent()),
			caller: func(ctx context.Context, c *mpreg.Client) string {
				_, err := c.With(mpreg.Idempotent()).Call(ctx, "f")
				return fmt.Sprintf("%s, runs: %d", routeStatus(err), runs.Load())
			},
			want: "unavailable/yes, runs: 1",
		},
	}
}

// routeErrorIs returns a caller that reports the status of a call, and whether its error matches target.
func routeErrorIs(target error) routeCaller {
	return func(ctx context.Context, c *mpreg.Client) string {
		_, err := c.Call(ctx, "f")
		if errors.Is(err, target) {
			return routeStatus(err) + ", matches"
		}
		return routeStatus(err) + ", does not match"
	}
}

// routeErrorAs returns a caller that describes the E in the error of a call.
func routeErrorAs[E error](describe func(E) string) routeCaller {
	return func(ctx context.Context, c *mpreg.Client) string {
		_, err := c.Call(ctx, "f")
		target, ok := errors.AsType[E](err)
		if !ok {
			return fmt.Sprintf("%s, without a %T", routeStatus(err), target)
		}
		return describe(target)
	}
}
