package session

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestContextCancel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &requestContext{values: t.Context()}
		child, cancel := context.WithCancel(c)
		defer cancel()
		if stop := c.AfterFunc(func() { t.Error("a stopped callback ran") }); !stop() {
			t.Error("stop() = false before cancellation")
		}
		c.cancel(context.Canceled, io.EOF)
		c.cancel(context.DeadlineExceeded, nil) // ignored
		for name, ctx := range map[string]context.Context{"request": c, "child": child} {
			<-ctx.Done()
			if !errors.Is(ctx.Err(), context.Canceled) || !errors.Is(context.Cause(ctx), io.EOF) {
				t.Errorf("%s: error %v, cause %v; want canceled, EOF", name, ctx.Err(), context.Cause(ctx))
			}
		}
		synctest.Wait()
	})
}

func TestContextTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c requestContext
		c.setTimeout(time.Second)
		want := time.Now().Add(time.Minute)
		c.setTimeout(time.Minute)
		<-c.Done()
		if !time.Now().Equal(want) || !errors.Is(c.Err(), context.DeadlineExceeded) {
			t.Errorf("%v at %v, want a timeout at %v", c.Err(), time.Now(), want)
		}
	})
}

func TestContextPassesTimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var first, second, third requestContext
		first.setTimeout(time.Second)
		timer := first.timer
		first.cancel(context.Canceled, nil)
		first.passTimer(&second)
		want := time.Now().Add(time.Minute)
		second.setTimeout(time.Minute)
		if second.timer != timer {
			t.Error("a stopped timer was not reused")
		}
		<-second.Done()
		if !time.Now().Equal(want) || !errors.Is(second.Err(), context.DeadlineExceeded) || !errors.Is(first.Err(), context.Canceled) {
			t.Errorf("%v and %v at %v, want a cancellation and a timeout at %v", first.Err(), second.Err(), time.Now(), want)
		}
		second.passTimer(&third)
		if third.timer != nil {
			t.Error("a timer that has fired was reused")
		}
	})
}

type interruptFunc func()

func (f interruptFunc) interrupt() { f() }

func TestContextInterrupter(t *testing.T) {
	for order, want := range map[string]int{"set cancel cancel": 1, "cancel set": 1, "set clear cancel": 0} {
		var c requestContext
		calls := 0
		steps := map[string]func(){
			"set":    func() { c.setInterrupter(interruptFunc(func() { calls++ })) },
			"cancel": func() { c.cancel(context.Canceled, nil) },
			"clear":  c.clearInterrupter,
		}
		for step := range strings.FieldsSeq(order) {
			steps[step]()
		}
		c.clearInterrupter() // waits for the interrupt
		if calls != want {
			t.Errorf("%s: %d interrupts, want %d", order, calls, want)
		}
	}
}

// A function may derive a context for each item of a batch, and end them in any order.
func TestContextForgetsEndedChildren(t *testing.T) {
	c := &requestContext{values: t.Context()}
	kept, cancel := context.WithCancel(c)
	defer cancel()
	cancels := make([]context.CancelFunc, 1000)
	for i := range cancels {
		_, cancels[i] = context.WithCancel(c)
	}
	for _, i := range rand.Perm(len(cancels)) {
		cancels[i]()
	}
	if len(c.after) != 1 {
		t.Errorf("%d children are left, want 1", len(c.after))
	}
	c.cancel(context.Canceled, nil)
	<-kept.Done()
}
