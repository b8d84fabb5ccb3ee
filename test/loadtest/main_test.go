package loadtest_test

import (
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// when returns v if the condition holds, and otherwise the zero value.
func when[T any](condition bool, v T) (zero T) {
	if condition {
		return v
	}
	return zero
}

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}

var quiet = mpreg.WithLogger(testkit.Quiet)

var quietNodes = mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return []mpreg.ServerOption{quiet} })
