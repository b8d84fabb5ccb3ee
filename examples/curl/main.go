// Curl serves a few functions that you can call from a shell. It runs until it
// is interrupted.
package main

import (
	"context"
	"fmt"
	"iter"
	"math"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/mpreg/mpreg"
)

func add(a, b int) int { return a + b }

// interest holds the keyword arguments of grow.
type interest struct {
	Rate  float64 `json:"rate" validate:"required"`
	Years int     `json:"years" validate:"gte=0,lte=1000"`
}

func grow(amount float64, by interest) float64 {
	return amount * math.Pow(1+by.Rate, float64(by.Years))
}

// predict is a stand-in for a model that runs on a GPU.
func predict(features []float64) float64 {
	sum := 0.0
	for _, x := range features {
		sum += x
	}
	return sum
}

// count is a streaming function: each item is sent as soon as it is yielded.
func count(ctx context.Context, n int) iter.Seq2[int, error] {
	return func(yield func(int, error) bool) {
		for i := range n {
			if !yield(i, nil) {
				return
			}
			select {
			case <-time.After(100 * time.Millisecond):
			case <-ctx.Done():
				return
			}
		}
	}
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "curl:", err)
		os.Exit(1) //nolint:gocritic // skipping the deferred stop is harmless
	}
}

func run(ctx context.Context) error {
	for name, fn := range map[string]any{"add": add, "grow": grow, "count": count} {
		if err := mpreg.Register(name, fn); err != nil {
			return err
		}
	}
	if err := mpreg.Register("predict", predict, "gpu"); err != nil {
		return err
	}
	return mpreg.Serve(ctx)
}
