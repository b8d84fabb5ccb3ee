package mpreg_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// refusals lets s tell of what it refuses.
func refusals(s *mpreg.Server) <-chan mpreg.Event {
	events := make(chan mpreg.Event, 64)
	s.Observe(func(_ context.Context, e mpreg.Event) {
		if e.Kind == mpreg.RequestRefused {
			events <- e
		}
	})
	return events
}

// reason returns the limit or the reason that an event of a refusal names.
func reason(e mpreg.Event) string {
	var err *mpreg.Error
	if !errors.As(e.Err, &err) {
		return fmt.Sprintf("%T", e.Err)
	}
	for _, key := range []string{"limit", "reason"} {
		if s, ok := err.Details[key].(string); ok {
			return s
		}
	}
	return ""
}

// TestRefusals checks that observers hear of each kind of refusal, and that the status of
// the node counts it.
func TestRefusals(t *testing.T) {
	knock := func(t *testing.T, s *mpreg.Server, header http.Header) {
		_, response, err := websocket.DefaultDialer.DialContext(t.Context(), s.URL(), header)
		if err == nil {
			t.Fatal("the node lets it in")
		}
		_ = response.Body.Close()
	}
	none := func(context.Context, *mpreg.Invocation) error { return mpreg.Errorf(2001, "not you") }
	for _, row := range []struct {
		want    string
		command string // of the event
		config  mpreg.Config
		options []mpreg.ServerOption
		do      func(t *testing.T, s *mpreg.Server)
	}{
		{"in_flight", "", mpreg.Config{MaxInFlight: 1}, nil, func(t *testing.T, s *mpreg.Server) {
			leave := occupy(t, s, s.Client(), 1)
			refusedFor(t, nodetest.Connect(t, s.URL()), "in_flight", 1)
			leave()
		}},
		{"in_flight_per_link", "", mpreg.Config{MaxInFlightPerLink: 1}, nil, func(t *testing.T, s *mpreg.Server) {
			c := nodetest.Connect(t, s.URL())
			leave := occupy(t, s, c, 1)
			refusedFor(t, c, "in_flight_per_link", 1)
			leave()
		}},
		{"max_concurrent", "one", mpreg.Config{}, nil, func(t *testing.T, s *mpreg.Server) {
			entered, open := make(chan struct{}), make(chan struct{})
			testkit.Must(t, s.Register("one", mpreg.Func(func() { entered <- struct{}{}; <-open }, mpreg.MaxConcurrent(1), mpreg.MaxQueued(-1))))
			first := testkit.Later(func() (mpreg.Value, error) { return s.Client().Call(context.Background(), "one") })
			<-entered
			if _, err := nodetest.Connect(t, s.URL()).Call(t.Context(), "one"); !errors.Is(err, mpreg.ResourceExhausted) {
				t.Error(err)
			}
			close(open)
			<-first
		}},
		{"message_bytes", "", mpreg.Config{MaxMessageBytes: 1 << 17}, nil, func(t *testing.T, s *mpreg.Server) {
			ws := testkit.Dial(t, s.URL(), websocket.Dialer{})
			ws.Send(testkit.Request(`{"name":"a","fun":"echo","args":["` + strings.Repeat("x", 1<<17) + `"]}`))
			ws.Receive()
		}},
		{"links", "", mpreg.Config{MaxLinks: 1}, nil, func(t *testing.T, s *mpreg.Server) {
			testkit.Dial(t, s.URL(), websocket.Dialer{})
			knock(t, s, nil)
		}},
		{"authorizer", "echo", mpreg.Config{}, []mpreg.ServerOption{mpreg.WithAuthorizer(none)}, func(t *testing.T, s *mpreg.Server) {
			if _, err := nodetest.Connect(t, s.URL()).Call(t.Context(), "echo", 1); !errors.Is(err, mpreg.Code(2001)) {
				t.Error(err)
			}
		}},
		{"unauthenticated", "", mpreg.Config{}, []mpreg.ServerOption{mpreg.WithAuthenticator(tokens)}, func(t *testing.T, s *mpreg.Server) {
			knock(t, s, http.Header{"Authorization": {"Bearer eve"}})
		}},
		{"origin", "", mpreg.Config{}, nil, func(t *testing.T, s *mpreg.Server) {
			knock(t, s, http.Header{"Origin": {"http://elsewhere.example"}})
		}},
		{"wrong_cluster", "", mpreg.Config{}, nil, func(t *testing.T, s *mpreg.Server) {
			if _, err := s.Client().With(mpreg.WithClusterID("other")).Call(t.Context(), "echo", 1); !errors.Is(err, mpreg.WrongCluster) {
				t.Error(err)
			}
		}},
	} {
		t.Run(row.want, func(t *testing.T) {
			s := nodetest.Serve(t, row.config, row.options...)
			events := refusals(s)
			row.do(t, s)
			e := testkit.Within(t, "the event of the refusal", events)
			if reason(e) != row.want || e.Function != row.command || e.Node != s.Name() || e.Time.IsZero() {
				t.Errorf("%+v, because of %q", e, reason(e))
			}
			if diff := cmp.Diff(map[string]int64{row.want: 1}, s.Status().Refused); diff != "" {
				t.Errorf("status (-want +got):\n%s", diff)
			}
		})
	}
}

// TestRefusedToNode checks that a node tells which other node a refused command came from.
func TestRefusedToNode(t *testing.T) {
	entered, open := make(chan struct{}), make(chan struct{})
	nodes := nodetest.Trio(t, func(i int, s *mpreg.Server) {
		if i == 1 {
			testkit.Must(t, s.Register("one", mpreg.Func(func() { entered <- struct{}{}; <-open }, mpreg.MaxConcurrent(1), mpreg.MaxQueued(-1))))
		}
	})
	events := refusals(nodes[1])
	first := testkit.Later(func() (mpreg.Value, error) { return nodes[0].Client().Call(context.Background(), "one") })
	<-entered
	if _, err := nodes[0].Client().Call(t.Context(), "one"); !errors.Is(err, mpreg.ResourceExhausted) {
		t.Error(err)
	}
	close(open)
	if o := <-first; o.Err != nil {
		t.Error(o.Err)
	}
	if e := <-events; reason(e) != "max_concurrent" || e.PeerID != nodes[0].ID() || e.NodeID != nodes[1].ID() {
		t.Errorf("got %+v", e)
	}
}

// TestObserveLater checks that an observer that is added while a request runs hears of the
// next one, and not of the end of this one.
func TestObserveLater(t *testing.T) {
	s := nodetest.NewServer(t, mpreg.Config{})
	before := make(chan mpreg.Event, 64)
	s.Observe(func(_ context.Context, e mpreg.Event) { before <- e })
	s.Observe(nil)
	nodetest.Run(t, s)
	leave := occupy(t, s, s.Client(), 1)
	later := make(chan mpreg.Event, 64)
	s.Observe(func(_ context.Context, e mpreg.Event) { later <- e })
	leave()
	observed(t, before)
	if _, err := s.Client().Call(t.Context(), "echo", "four"); err != nil {
		t.Fatal(err)
	}
	var kinds []mpreg.EventKind
	for _, e := range observed(t, later) {
		kinds = append(kinds, e.Kind)
		if e.Command != "" && e.ArgumentBytes != 6 {
			t.Errorf("%s: %d bytes of arguments", e.Kind, e.ArgumentBytes)
		}
	}
	if want := []mpreg.EventKind{mpreg.RequestStarted, mpreg.CommandStarted, mpreg.CommandFinished, mpreg.RequestEnded}; !slices.Equal(kinds, want) {
		t.Errorf("got %v, want %v", kinds, want)
	}
}

// TestObserveKinds checks that an observer of some kinds of events gets these, and no others.
func TestObserveKinds(t *testing.T) {
	happens := []mpreg.EventKind{ // by a call that succeeds, one that fails and one that is refused
		mpreg.RequestStarted, mpreg.CommandStarted, mpreg.CommandFinished, mpreg.RequestEnded,
		mpreg.RequestStarted, mpreg.CommandStarted, mpreg.CommandFailed, mpreg.RequestEnded,
		mpreg.RequestRefused,
	}
	for _, kinds := range [][]mpreg.EventKind{
		{mpreg.RequestStarted}, {mpreg.RequestEnded}, {mpreg.RequestRefused}, {mpreg.CommandStarted}, {mpreg.CommandFailed},
		{mpreg.CommandFinished, mpreg.CommandFailed}, {mpreg.RequestStarted, mpreg.CommandFinished}, happens,
	} {
		s := nodetest.NewServer(t, mpreg.Config{})
		testkit.Must(t, s.Register("fail", func() error { return errors.New("out of paper") }))
		events := make(chan mpreg.Event, 64)
		s.Observe(func(_ context.Context, e mpreg.Event) { events <- e }, kinds...)
		stop := nodetest.Run(t, s)
		_, _ = s.Client().Call(t.Context(), "echo", 1)
		_, _ = s.Client().Call(t.Context(), "fail")
		_, _ = s.Client().With(mpreg.WithClusterID("other")).Call(t.Context(), "echo", 1)
		testkit.Must(t, stop()) // now all of them have ended
		close(events)
		var got, want []mpreg.EventKind
		for e := range events {
			got = append(got, e.Kind)
		}
		for _, kind := range happens {
			if slices.Contains(kinds, kind) {
				want = append(want, kind)
			}
		}
		slices.Sort(got) // a request ends after its answer
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("%v: got %v, want %v", kinds, got, want)
		}
	}
}
