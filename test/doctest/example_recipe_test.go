package doctest_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/mpreg/mpreg"
)

// This file has the code of docs/guides/recipes.md. recipe_test.go checks what the page says about it.

func oncePerKey[V any](load func(key string) (V, error)) func(key string) (V, error) {
	var loaded sync.Map
	return func(key string) (V, error) {
		get, _ := loaded.LoadOrStore(key, sync.OnceValues(func() (V, error) {
			ok := false
			defer func() {
				if !ok { // after an error or a panic, the next call tries again
					loaded.Delete(key)
				}
			}()
			v, err := load(key)
			ok = err == nil
			return v, err
		}))
		return get.(func() (V, error))()
	}
}

type linearModel struct{ slope float64 }

func (m *linearModel) Predict(x float64) float64 { return m.slope * x }

func registerPredict(server *mpreg.Server, loadModel func(string) (*linearModel, error)) {
	model := oncePerKey(loadModel)
	server.MustRegister("predict", func(name string, x float64) (float64, error) {
		m, err := model(name)
		if err != nil {
			return 0, err
		}
		return m.Predict(x), nil
	})
}

func callPredict(client *mpreg.Client, name string, x float64) (float64, error) {
	y, err := mpreg.Call[float64](ctx, client.With(mpreg.Key(name)), "predict", name, x)
	return y, err
}

func cached[K comparable, V any](ttl time.Duration, fn func(context.Context, K) (V, error)) func(context.Context, K) (V, error) {
	type entry struct {
		done  chan struct{}
		value V
		err   error
	}
	var entries sync.Map
	fill := func(ctx context.Context, key K, e *entry) {
		defer func() {
			if e.err != nil {
				entries.Delete(key)
			} else {
				time.AfterFunc(ttl, func() { entries.Delete(key) })
			}
			close(e.done)
		}()
		// Other calls wait for this run, so it must outlive its own caller.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer cancel()
		e.err = errors.New("the shared call panicked") // unless fn returns
		e.value, e.err = fn(ctx, key)
	}
	return func(ctx context.Context, key K) (zero V, _ error) {
		stored, shared := entries.LoadOrStore(key, &entry{done: make(chan struct{})})
		e := stored.(*entry)
		if !shared {
			fill(ctx, key, e)
		}
		select {
		case <-e.done:
			return e.value, e.err
		case <-ctx.Done():
			return zero, ctx.Err()
		}
	}
}

func registerPrice(server *mpreg.Server, lookUpPrice func(context.Context, string) (int, error)) {
	server.MustRegister("price", cached(10*time.Second, lookUpPrice))
}

func batched[A, R any](size int, wait time.Duration, fn func([]A) ([]R, error)) func(A) (R, error) {
	type batch struct {
		args []A
		full chan struct{}
		run  func() ([]R, error)
	}
	var mu sync.Mutex
	var open *batch // the batch that new calls join
	newBatch := func() *batch {
		b := &batch{full: make(chan struct{})}
		b.run = sync.OnceValues(func() ([]R, error) {
			select {
			case <-b.full:
			case <-time.After(wait):
			}
			mu.Lock()
			if open == b {
				open = nil
			}
			mu.Unlock()
			results, err := fn(b.args)
			if err == nil && len(results) != len(b.args) {
				err = fmt.Errorf("got %d results for %d arguments", len(results), len(b.args))
			}
			return results, err
		})
		return b
	}
	return func(arg A) (zero R, _ error) {
		mu.Lock()
		if open == nil {
			open = newBatch()
		}
		b, i := open, len(open.args)
		if b.args = append(b.args, arg); len(b.args) == size {
			open = nil
			close(b.full)
		}
		mu.Unlock()
		results, err := b.run()
		if err != nil {
			return zero, err
		}
		return results[i], nil
	}
}

func Example_recipeBatching() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	embedAll := func(texts []string) (vectors [][]int, _ error) {
		for _, text := range texts {
			vectors = append(vectors, []int{len(text)})
		}
		return vectors, nil
	}

	server.MustRegister("embed", batched(32, 5*time.Millisecond, embedAll))

	fmt.Println(client.Call(ctx, "embed", "alone"))
	// Output: [5] <nil>
}
