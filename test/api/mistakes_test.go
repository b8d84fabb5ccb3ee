package mpreg_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// wantWarnings checks that the log has got one line for each text, and no other.
func wantWarnings(t *testing.T, log *testkit.Journal, texts ...string) {
	t.Helper()
	testkit.Pass(5 * time.Second)
	lines := log.Take()
	for _, text := range texts {
		if strings.Count(strings.Join(lines, "\n"), text) != 1 {
			t.Errorf("got the warnings %q, want one with %q", lines, text)
		}
	}
	if len(lines) != len(texts) {
		t.Errorf("got the warnings %q, want %d", lines, len(texts))
	}
}

func loggingTo(log *testkit.Journal) mpregtest.Option {
	return mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return []mpreg.ServerOption{mpreg.WithLogger(log.Logger())} })
}

func TestResourceThatContradictsALocIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 1, mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.Resources = []string{"shard=1", "gpu"} }))
		s := c.Node(0).Server()
		s.MustRegister("same", func() {}, "shard=1")
		s.MustRegister("both", func() {}, "shard=1", "shard=2")
		s.MustRegister("other keys", func() {}, "shards=2", "gpu=a100", "model=x")
		for want, err := range map[string]error{
			"at shard=2, and would also get the calls for shard=1": s.Register("rows", func() {}, "shard=2"),
			"at shard=3, and would also get the calls for shard=1": s.Replace("same", func() {}, "shard=3"),
			"at model=x, and would also get the calls for model=y": s.SetResources("model=y"),
		} {
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("got %v, want an error with %q", err, want)
			}
		}
		if _, err := s.Client().With(mpreg.At("gpu")).Call(t.Context(), "same"); err != nil {
			t.Errorf("the refused resources have replaced the earlier ones: %v", err)
		}

		w := testkit.DialWorker(t, c.Node(0).URL(), websocket.Dialer{NetDialContext: c.Dial})
		w.Send(`{"role":"server","u":"h","server":{"what":"HELLO","offers":[{"fun":"rows","locs":["shard=2"]}]}}`)
		if got := w.Receive().Text; !strings.Contains(got, "would also get the calls for shard=1") {
			t.Errorf("a worker got %s, want a refusal", got)
		}
	})
}

func TestQueueWithoutALimitIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log testkit.Journal
		s := mpregtest.NewCluster(t, 1, loggingTo(&log)).Node(0).Server()
		s.MustRegister("resize", mpreg.Func(func() {}, mpreg.MaxQueued(16), mpreg.MaxConcurrent(4)))
		s.MustRegister("crop", mpreg.Func(func() {}, mpreg.MaxQueued(0)))
		wantWarnings(t, &log)
		s.MustRegister("render", mpreg.Func(func() {}, mpreg.MaxQueued(16)), "a")
		s.MustRegister("render", mpreg.Func(func() {}, mpreg.MaxQueued(16)), "b")
		s.MustRegister("scale", mpreg.Func(func() {}, mpreg.MaxQueued(-1)))
		wantWarnings(t, &log, "calls of render", "calls of scale")
	})
}

func TestHedgeWithoutEffectIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log testkit.Journal
		client := mpregtest.NewCluster(t, 2, loggingTo(&log), mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			s.MustRegister("charge", func() {})
			s.MustRegister("refund", func() {})
			return s.Register("lookup", mpreg.Func(func() {}, mpreg.Idempotent()))
		})).Node(0).Client()
		call := func(c *mpreg.Client, function string) {
			_, err := c.Call(t.Context(), function)
			testkit.Must(t, err)
		}
		hedged := client.With(mpreg.Hedge(20 * time.Millisecond))
		call(hedged, "lookup")
		call(client, "charge")
		wantWarnings(t, &log)
		call(hedged, "charge")
		call(hedged, "refund")
		wantWarnings(t, &log, "function=charge")
	})
}
