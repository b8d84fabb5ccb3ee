package mpreg_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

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

func TestResourceThatContradictsALocIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log testkit.Journal
		s := mpregtest.NewCluster(t, 1, loggingTo(&log),
			mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.Resources = []string{"shard=1", "gpu"} }),
			mpregtest.Setup(func(_ int, s *mpreg.Server) error { return s.Register("early", func() {}, "shard=0") }),
		).Node(0).Server()
		wantWarnings(t, &log, "registered at shard=0 also gets the calls for shard=1")

		s.MustRegister("same", func() {}, "shard=1")
		s.MustRegister("both", func() {}, "shard=1", "shard=2")
		s.MustRegister("other keys", func() {}, "shards=2", "gpu=a100", "model=x")
		wantWarnings(t, &log)

		s.MustRegister("rows", func() {}, "shard=2")
		s.MustRegister("columns", func() {}, "shard=2")
		wantWarnings(t, &log, "registered at shard=2 also gets the calls for shard=1")

		testkit.Must(t, s.SetResources("model=y"))
		wantWarnings(t, &log, "registered at model=x also gets the calls for model=y")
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
