package access

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// sink is a log destination that can be slow, stalled or broken.
type sink struct {
	before func() error // runs before each write; may be nil

	mu   sync.Mutex
	text bytes.Buffer
}

func (s *sink) Write(p []byte) (int, error) {
	if s.before != nil {
		if err := s.before(); err != nil {
			return 0, err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(p)
}

func (s *sink) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

func (s *sink) audit() *audit { return newAudit(slog.New(slog.NewJSONHandler(s, nil))) }

// tally counts the calls of an account in the log, and those that the log reports as dropped.
type tally struct{ written, dropped int }

func (s *sink) check(t *testing.T, from account, want tally) {
	t.Helper()
	outcome := map[bool]string{false: "allowed", true: "refused"}[from.refused]
	var got tally
	for line := range strings.Lines(s.String()) {
		var r struct {
			Msg, Caller, Outcome string
			LeftOut              int `json:"left_out"`
		}
		testkit.Must(t, json.Unmarshal([]byte(line), &r))
		switch {
		case r.Caller != from.caller:
		case r.Msg == "audit: call "+outcome:
			got.written++
		case r.Msg == "audit: records dropped" && r.Outcome == outcome:
			got.dropped += r.LeftOut
		}
	}
	if got != want {
		t.Errorf("%+v: got %+v, want %+v", from, got, want)
	}
}

// calls logs n calls of an account.
func calls(a *audit, from account, n int) {
	info := &mpreg.Info{Identity: mpreg.Identity{Name: from.caller}}
	inv := &mpreg.Invocation{Function: "f"}
	for range n {
		if from.refused {
			a.refused(context.Background(), from.caller, callRecord("audit: call refused", info, inv, ""))
		} else {
			a.allowed(context.Background(), from.caller, callRecord("audit: call allowed", info, inv, ""))
		}
	}
}

var (
	billing     = account{caller: "billing"}
	batch       = account{caller: "batch"}
	noisy       = account{caller: "noisy", refused: true}
	mistaken    = account{caller: "mistaken", refused: true}
	errDiskFull = errors.New("disk full")
)

func TestAuditSamplesOnlyRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(sink)
		a := s.audit()
		calls(a, noisy, refusalBurst+500)
		calls(a, mistaken, 1)
		calls(a, billing, 2*maxQueuedPerCaller)
		testkit.Pass(2 * reportDelay) // the report needs no further call
		s.check(t, noisy, tally{refusalBurst, 500})
		s.check(t, mistaken, tally{1, 0})
		s.check(t, billing, tally{2 * maxQueuedPerCaller, 0})
		if n := a.queue.Dropped(); n != 500 {
			t.Errorf("Dropped() = %d, want 500", n)
		}
	})
}

func TestAuditSlowWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &sink{before: func() error { testkit.Pass(30 * time.Millisecond); return nil }}
		a := s.audit()
		var callers sync.WaitGroup
		for range 20 {
			callers.Go(func() { calls(a, billing, 5) })
		}
		synctest.Wait()
		calls(a, noisy, refusalBurst)
		callers.Wait()
		s.check(t, billing, tally{100, 0}) // each call waited for its record
		s.check(t, noisy, tally{0, 0})     // and none for a refusal

		a.queue.Flush()
		dropped := int(a.queue.Dropped())
		if dropped == 0 || dropped == refusalBurst {
			t.Errorf("Flush dropped %d records, want only those that it had no time for", dropped)
		}
		s.check(t, noisy, tally{refusalBurst - dropped, dropped})
	})
}

func TestAuditStalledWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		resume := make(chan struct{})
		s := &sink{before: func() error { <-resume; return nil }}
		a := s.audit()
		calls(a, batch, maxQueuedPerCaller+7)
		calls(a, noisy, refusalBurst+3)
		calls(a, billing, 10)
		close(resume)
		a.queue.Flush()
		s.check(t, batch, tally{maxQueuedPerCaller, 7})
		s.check(t, noisy, tally{refusalBurst, 3})
		s.check(t, billing, tally{10, 0})
	})
}

// A call can find the writer stalled between its last record and its exit.
func TestAuditStallEndsWithWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &sink{before: func() error { testkit.Pass(time.Millisecond); return nil }}
		a := s.audit()
		a.queue.idle = make(chan struct{})
		a.queue.await(nil, nil)
		a.queue.write(nil)
		calls(a, billing, 1)
		s.check(t, billing, tally{1, 0}) // the call waited for its record
		a.queue.Flush()
	})
}

func TestAuditQueueIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		resume := make(chan struct{})
		a := (&sink{before: func() error { <-resume; return nil }}).audit()
		for _, name := range []string{"a", "b", "c", "d", "e"} {
			calls(a, account{caller: name}, maxQueuedPerCaller)
		}
		if n := a.queue.Dropped(); n != maxQueuedPerCaller {
			t.Errorf("dropped %d records, want %d", n, maxQueuedPerCaller)
		}
		a.queue.Flush() // returns although the writer does not
		if n := a.queue.Dropped(); n != 5*maxQueuedPerCaller-1 {
			t.Errorf("dropped %d records, want all but the one being written", n)
		}
		close(resume)
	})
}

func TestAuditCountsFailedWrites(t *testing.T) {
	for name, fail := range map[string]func() error{
		"error": func() error { return errDiskFull },
		"panic": func() error { panic(errDiskFull) },
		"exit":  func() error { runtime.Goexit(); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				attempts := 0
				s := &sink{before: func() error {
					if attempts++; attempts <= 4 { // three calls and their report
						return fail()
					}
					return nil
				}}
				a := s.audit()
				calls(a, billing, 3)
				testkit.Pass(time.Minute)
				calls(a, billing, 1)
				testkit.Pass(time.Minute)
				s.check(t, billing, tally{1, 3})
			})
		})
	}
}

func TestAuditIgnoresLevel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(sink)
		text := slog.NewTextHandler(s, &slog.HandlerOptions{Level: slog.LevelError})
		info := &mpreg.Info{Peer: "p", Request: "7", Identity: mpreg.Identity{Name: "staff", Claims: map[string]string{"sub": "u-1", "iss": "idp"}}}
		for level, h := range map[string]slog.Handler{"INFO": text, "ERROR": slog.NewMultiHandler(text)} {
			a := newAudit(slog.New(h))
			inv := &mpreg.Invocation{Function: "f", Command: "c", OfferLocs: []string{"eu"}}
			a.allowed(t.Context(), info.Identity.Name, callRecord("audit: call allowed", info, inv, "because"))
			a.queue.Flush()
			want := "level=" + level + ` msg="audit: call allowed" caller=staff peer=p function=f request=7 command=c why=because locs=[eu] subject=u-1 issuer=idp` + "\n"
			if !strings.HasSuffix(s.String(), want) {
				t.Errorf("got %swant %s", s, want)
			}
		}
	})
}
