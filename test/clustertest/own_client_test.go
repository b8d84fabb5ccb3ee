package clustertest_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// heldCalls is a cluster in which every node has "hold", which passes its context to the test and runs until it is
// released, and "ping".
type heldCalls struct {
	*mpregtest.Cluster
	contexts chan context.Context
}

func newHeldCalls(t *testing.T, opts ...mpregtest.Option) *heldCalls {
	h := &heldCalls{contexts: make(chan context.Context)}
	setup := mpregtest.Setup(func(_ int, s *mpreg.Server) error {
		s.MustRegister("ping", func() string { return "pong" })
		return s.Register("hold", func(ctx context.Context, d time.Duration) {
			h.contexts <- ctx
			testkit.Pass(d)
		})
	})
	h.Cluster = mpregtest.NewCluster(t, 2, append(opts, setup)...)
	return h
}

// hold starts a call through a node's own client that runs there for d, and returns the function's context.
func (h *heldCalls) hold(ctx context.Context, node int, d time.Duration) context.Context {
	s := h.Node(node).Server()
	testkit.Later(func() (mpreg.Value, error) { return s.Client().With(mpreg.OnNode(s.ID())).Call(ctx, "hold", d) })
	return <-h.contexts
}

// drain starts to stop a node, and returns its client and the outcome of the stop.
func (h *heldCalls) drain(node int) (*mpreg.Client, <-chan testkit.Outcome[bool]) {
	client := h.Node(node).Server().Client()
	stopped := testkit.Later(func() (bool, error) { return true, h.Node(node).Stop() })
	synctest.Wait()
	return client, stopped
}

func TestOwnClientInDrainServesOnlyRunningFunctions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHeldCalls(t)
		returned := h.hold(t.Context(), 0, 0)
		running := h.hold(t.Context(), 0, time.Second)
		derived, cancel := context.WithTimeout(running, time.Minute)
		defer cancel()
		foreign := h.hold(t.Context(), 1, time.Second)
		throughForeign := h.hold(running, 1, time.Second)
		client, stopped := h.drain(0)
		for _, tt := range []struct {
			name string
			ctx  context.Context
			want error
		}{
			{"running", running, nil},
			{"derived", derived, nil},
			{"detached", context.WithoutCancel(running), nil},
			{"called by it on another node", throughForeign, nil},
			{"no function", t.Context(), mpreg.Unavailable},
			{"returned", context.WithoutCancel(returned), mpreg.Unavailable},
			{"of another node", foreign, mpreg.Unavailable},
		} {
			if _, err := client.Call(tt.ctx, "ping"); !errors.Is(err, tt.want) {
				t.Errorf("%s: got %v, want %v", tt.name, err, tt.want)
			}
			if err := client.Ready(tt.ctx); (err == nil) != (tt.want == nil) {
				t.Errorf("%s: Ready returned %v", tt.name, err)
			}
		}
		testkit.Must(t, (<-stopped).Err)
		testkit.Pass(time.Second)
	})
}

func TestOwnClientInDrainWaitsForProvider(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHeldCalls(t)
		running := h.hold(t.Context(), 0, 2*time.Second)
		patient := h.Node(0).Server().Client().With(mpreg.WaitForRoute())
		late := testkit.Later(func() (mpreg.Value, error) { return patient.Call(running, "late") })
		synctest.Wait()
		_, stopped := h.drain(0)
		h.Node(1).Server().MustRegister("late", func() {})
		testkit.Must(t, (<-late).Err)
		testkit.Must(t, (<-stopped).Err)
	})
}

func TestOwnClientExceedsLimitOnlyInDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHeldCalls(t, mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.MaxInFlight = 1 }))
		running := h.hold(t.Context(), 0, time.Second)
		if _, err := h.Node(0).Server().Client().Call(running, "ping"); !errors.Is(err, mpreg.ResourceExhausted) {
			t.Errorf("before the drain: got %v", err)
		}
		client, stopped := h.drain(0)
		_, err := client.Call(running, "ping")
		testkit.Must(t, err)
		testkit.Must(t, (<-stopped).Err)
	})
}

// The detail "partial" must also be set if the caller gives up while a command waits for a provider.
func TestCanceledWaitOfGraphIsPartial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHeldCalls(t)
		r := mpreg.NewRequest()
		r.Add("absent", r.Add("ping"))
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		_, err := h.Node(0).Server().Client().With(mpreg.WaitForRoute()).Do(ctx, r)
		if e := nodetest.AsError(t, err); e.Executed != mpreg.ExecutedNo || e.Details["partial"] != true {
			t.Errorf("got %v with the details %v", e, e.Details)
		}
	})
}

// A coordinator that began to drain while it held a request says so, and the request moves if nothing has run.
func TestUnstartedGraphLeavesDrainingCoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slowStart := func(_ context.Context, e mpreg.Event) {
			if e.Kind == mpreg.RequestStarted {
				testkit.Pass(time.Second)
			}
		}
		h := newHeldCalls(t)
		h.Node(0).Server().Observe(slowStart)
		r := mpreg.NewRequest()
		r.Add("ping", r.Add("ping").AtEach("shard=*").RequireShards(1))
		client := h.Node(0).Client()
		outcome := testkit.Later(func() (*mpreg.Response, error) { return client.Do(t.Context(), r) })
		testkit.Pass(time.Second / 2)
		testkit.Must(t, h.Node(0).Stop())
		e := nodetest.AsError(t, (<-outcome).Err)
		if e.Executed != mpreg.ExecutedNo || e.Details["partial"] != nil || e.Node != h.Node(1).Server().Name() {
			t.Errorf("got %v with the details %v", e, e.Details)
		}
	})
}
