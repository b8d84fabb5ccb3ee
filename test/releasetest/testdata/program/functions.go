package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
	"sync"
	"sync/atomic"

	"github.com/mpreg/mpreg"
)

// training are keyword arguments.
type training struct {
	LR     float64 `json:"lr" validate:"gt=0,lte=1"`
	Epochs int     `json:"epochs"`
}

// seen is what a function learns of its call.
type seen struct {
	Node, NodeID, Function, Command, Identity string

	Claims, Headers map[string]string
	Locs            []string
}

// register offers all functions. stopping is closed when the node is told to stop.
func register(r *mpreg.Registry, stopping <-chan struct{}) error {
	began, gone := newSignals(), newSignals()
	var ticks atomic.Int64
	offers := map[string]any{
		"add":   mpreg.Func(func(a, b int) int { return a + b }, mpreg.Idempotent(), mpreg.Doc("adds two numbers"), mpreg.MaxConcurrent(64)),
		"kind":  func(x any) string { return fmt.Sprintf("%T %v", x, x) },
		"same":  func(v mpreg.Value) mpreg.Value { return v },
		"join":  func(words ...string) (s string) { return fmt.Sprint(words) },
		"train": func(data string, o training) string { return fmt.Sprintf("%s lr=%v epochs=%d", data, o.LR, o.Epochs) },
		"keys":  func(k mpreg.Kwargs) int { return len(k) },
		"seen":  see,

		"blob":   blob,
		"digest": func(data []byte) string { sum := sha256.Sum256(data); return hex.EncodeToString(sum[:]) },

		"digests": digests,

		// tick returns how often it has been called.
		"tick": func(...any) int64 { return ticks.Add(1) },

		"count":  count,
		"broken": broken,

		"fail":  func() error { return errors.New("boom") },
		"coded": func() error { return mpreg.Errorf(2001, "out of %s", "paper") },
		"panic": func() { panic("at the disco") },

		// wait ends with its context. began and ended wait until it has, and tell why.
		"wait": func(ctx context.Context, key string) error {
			began.tell(key, "")
			<-ctx.Done()
			gone.tell(key, ctx.Err().Error())
			return ctx.Err()
		},
		"began": func(ctx context.Context, key string) (string, error) { return began.await(ctx, key) },
		"ended": func(ctx context.Context, key string) (string, error) { return gone.await(ctx, key) },

		// hold ends when the node drains.
		"hold": func(ctx context.Context) (string, error) {
			fmt.Println("running") // the caller hears of the start before the call has come here
			select {
			case <-stopping:
				return mpreg.InfoFromContext(ctx).Node, nil
			case <-ctx.Done():
				return "", ctx.Err()
			}
		},
	}
	for name, fn := range offers {
		if err := r.Register(name, fn); err != nil {
			return err
		}
	}
	return r.Register("special", func() string { return "for the few" }, "a", "b")
}

func see(ctx context.Context) seen {
	i := mpreg.InfoFromContext(ctx)
	return seen{i.Node, i.NodeID, i.Function, i.Command, i.Identity.Name, i.Identity.Claims, i.Headers, i.Locs}
}

// blob makes n bytes that differ, and do not shrink.
func blob(n int) []byte {
	data := make([]byte, n)
	x := uint32(n)
	for i := range data {
		x = x*1664525 + 1013904223
		data[i] = byte(x >> 24)
	}
	return data
}

func digests(list [][]byte) (sums []string) {
	for _, data := range list {
		sums = append(sums, fmt.Sprintf("%x", sha256.Sum256(data)))
	}
	return sums
}

func count(_ context.Context, n int) iter.Seq2[int, error] {
	return func(yield func(int, error) bool) {
		for i := range n {
			if !yield(i, nil) {
				return
			}
		}
	}
}

// broken yields three items, and then fails.
func broken() iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for _, item := range []string{"a", "b", "c"} {
			if !yield(item, nil) {
				return
			}
		}
		yield("", mpreg.Errorf(2002, "no more letters"))
	}
}

// signals tells of what has happened, once for each key.
type signals struct {
	mu  sync.Mutex
	all map[string]chan string
}

func newSignals() *signals { return &signals{all: make(map[string]chan string)} }

func (s *signals) channel(key string) chan string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all[key] == nil {
		s.all[key] = make(chan string, 1)
	}
	return s.all[key]
}

func (s *signals) tell(key, what string) { s.channel(key) <- what }

func (s *signals) await(ctx context.Context, key string) (string, error) {
	select {
	case why := <-s.channel(key):
		return why, nil
	case <-ctx.Done():
		return "", ctx.Err()
	}
}
