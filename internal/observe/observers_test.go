package observe_test

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestSnapshotIsImmutable(t *testing.T) {
	var o observe.Observers
	var got []string
	add := func(name string, kinds ...hook.EventKind) *observe.Subscribers {
		o.Add(func(_ context.Context, e hook.Event) { got = append(got, name+" "+string(e.Kind)) }, kinds...)
		return o.Snapshot()
	}
	for _, s := range []*observe.Subscribers{o.Snapshot(), add("a", hook.CommandFailed, "unknown"), add("b")} {
		s.Notify(t.Context(), &hook.Event{Kind: hook.CommandStarted})
		s.Notify(t.Context(), &hook.Event{Kind: hook.CommandFailed})
	}
	if want := []string{"a failed", "b started", "a failed", "b failed"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRecordingFollowsReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o observe.Observers
		finish := func(caller string, d time.Duration) {
			o.Snapshot().NewRecorder(caller, time.Now()).Add(hook.Event{Kind: hook.RequestEnded, Duration: d})
		}
		if o.Snapshot().Wants(hook.RequestEnded) {
			t.Error("recording is on before the first read")
		}
		o.Recent()
		for i := range 101 {
			finish(strconv.Itoa(i), 100*time.Millisecond)
		}
		testkit.Pass(61 * time.Second)
		finish("too fast to record", 99*time.Millisecond)
		if o.Snapshot().Wants(hook.RequestEnded) {
			t.Error("recording is on a minute after the last read")
		}
		if got := o.Recent(); len(got) != 100 || got[0].Caller != "100" || got[99].Caller != "1" {
			t.Errorf("got %v, want the callers 100 down to 1", got)
		}
	})
}

func TestRecordKeepsLateFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o observe.Observers
		o.Recent()
		r := o.Snapshot().NewRecorder("", time.Now())
		for range 60 {
			r.Add(hook.Event{Kind: hook.CommandFinished})
		}
		r.Add(hook.Event{Kind: hook.CommandFailed, Err: rpcerr.New(rpcerr.Failed, rpcerr.ExecutedYes, "user data")})
		r.Add(hook.Event{Kind: hook.RequestEnded})
		got := o.Recent()[0]
		if got.Count != 61 || len(got.Commands) != 50 {
			t.Fatalf("recorded %d of %d commands, want 50 of 61", len(got.Commands), got.Count)
		}
		if err := got.Commands[49].Err; fmt.Sprint(err) != "mpreg: failed" {
			t.Errorf("last error is %v, want only its code", err)
		}
	})
}
