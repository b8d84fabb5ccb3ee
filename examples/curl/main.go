// Curl offers functions until it is interrupted, so that you can call them from a shell.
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

// interest says how an amount grows.
type interest struct {
	Rate  float64 `json:"rate" validate:"required"`
	Years int     `json:"years" validate:"gte=0,lte=1000"`
}

func grow(amount float64, by interest) float64 {
	return amount * math.Pow(1+by.Rate, float64(by.Years))
}

// predict stands for a model that lives on a GPU.
func predict(features []float64) float64 {
	sum := 0.0
	for _, x := range features {
		sum += x
	}
	return sum
}

// count is a stream: its items go out as they are made.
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
		os.Exit(1) //nolint:gocritic // stop only listens for signals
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
