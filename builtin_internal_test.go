package mpreg

import (
	"context"
	"errors"
	"fmt"
	"testing"
)

// An expiringContext ends once its Err method has been called a number of times.
type expiringContext struct {
	context.Context
	left int
}

func (c *expiringContext) Err() error {
	if c.left--; c.left < 0 {
		return context.DeadlineExceeded
	}
	return nil
}

func TestListingStopsWithContext(t *testing.T) {
	s, err := NewServer(Config{})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 100 {
		s.MustRegister("get", func() {}, fmt.Sprint("shard=", i))
	}
	ctx := &expiringContext{t.Context(), 10}
	if _, err := s.describeLocal(ctx, nil, "get"); !errors.Is(err, context.DeadlineExceeded) || ctx.left != -1 {
		t.Errorf("got %v after %d checks of the ended context, want a timeout after 1", err, -ctx.left)
	}
	if list, err := s.describeLocal(t.Context(), nil, "get"); err != nil || len(list) != 100 {
		t.Errorf("the next listing has %d entries, %v; want 100", len(list), err)
	}
}
