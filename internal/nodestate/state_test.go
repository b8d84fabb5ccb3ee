package nodestate_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

func newNode(cfg config.Config) *nodestate.State {
	node := nodestate.New("id")
	node.Configure(cfg, config.ServerOptions{})
	node.Enter(nodestate.Configured)
	return node
}

func TestPhases(t *testing.T) {
	node := newNode(config.Config{})
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if !node.Start(canceled) || node.Start(canceled) {
		t.Fatal("Start must succeed exactly once")
	}
	if err := node.Context().Err(); err != nil {
		t.Errorf("requests inherit the cancellation: %v", err)
	}
	if err := node.WaitReady(canceled); !errors.Is(err, context.Canceled) {
		t.Errorf("WaitReady during startup: %v", err)
	}
	node.Enter(nodestate.Serving)
	node.Enter(nodestate.Ready)
	if err := node.WaitAccepting(t.Context()); err != nil {
		t.Errorf("WaitAccepting when ready: %v", err)
	}
	node.Enter(nodestate.Draining)
	if node.WaitReady(t.Context()) != nil || node.WaitAccepting(t.Context()) == nil {
		t.Error("a draining node must be ready but not accepting")
	}
	for range 100 { // a select chooses at random
		if err := node.WaitAccepting(canceled); !errors.Is(err, context.Canceled) {
			t.Fatalf("WaitAccepting with the context that started the drain: %v", err)
		}
	}
	result := errors.New("listener failed")
	node.Stop(result)
	if err := node.WaitReady(t.Context()); !errors.Is(err, result) {
		t.Errorf("WaitReady after Stop: %v", err)
	}
	if e := rpcerr.FromContext(node.Context(), rpcerr.ExecutedNo); e.Code != rpcerr.Unavailable {
		t.Errorf("requests fail with %v, want unavailable", e)
	}
}

func TestURLPrecedence(t *testing.T) {
	for _, tt := range []struct {
		cfg        config.Config
		url        string
		advertised []string
	}{
		{config.Config{}, "ws://a", []string{"ws://a", "ws://b"}},
		{config.Config{AdvertisedURLs: []string{"ws://c"}}, "ws://c", []string{"ws://c"}},
		{config.Config{Unreachable: true}, "ws://a", nil},
	} {
		node := newNode(tt.cfg)
		node.SetURLs("ws://a", "ws://b")
		if node.URL() != tt.url || !slices.Equal(node.AdvertisedURLs(), tt.advertised) {
			t.Errorf("got %q, %q; want %q, %q", node.URL(), node.AdvertisedURLs(), tt.url, tt.advertised)
		}
	}
}

func TestReportRejection(t *testing.T) {
	node := newNode(config.Config{ClusterID: "a"})
	var reasons []any
	node.Observers.Add(func(_ context.Context, e hook.Event) {
		reasons = append(reasons, rpcerr.From(e.Err).Details["reason"])
	}, hook.RequestRefused)
	report := func(reason string, e *rpcerr.Error) { node.ReportRejection(t.Context(), hook.Event{}, reason, e) }
	report("", rpcerr.ErrNotServing)
	report("", rpcerr.InFlightError("in_flight", 1, "requests"))
	report("", node.CheckCluster(&wire.Request{ClusterID: "b"}))
	report("origin", &rpcerr.Error{Code: rpcerr.PermissionDenied})
	node.Enter(nodestate.Draining)
	report("", &rpcerr.Error{Code: rpcerr.Unavailable})

	if diff := cmp.Diff([]any{"not_serving", nil, "wrong_cluster", "origin", "draining"}, reasons); diff != "" {
		t.Errorf("reasons (-want +got):\n%s", diff)
	}
	want := map[string]int64{"not_serving": 1, "in_flight": 1, "wrong_cluster": 1, "origin": 1, "draining": 1}
	if diff := cmp.Diff(want, node.Counters.Rejections()); diff != "" {
		t.Errorf("counts (-want +got):\n%s", diff)
	}
}
