package conformance_test

import (
	"context"
	"encoding/json"
	"maps"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// wantCount waits until a counter of the entry node is positive, and checks its value.
func (c *cell) wantCount(name string, labels map[string]string, want float64) {
	c.Helper()
	var got float64
	testkit.Eventually(c, name+" counts", func() bool {
		families, err := c.metrics.Gather()
		testkit.Must(c, err)
		for _, family := range families {
			for _, metric := range family.GetMetric() {
				have := map[string]string{}
				for _, label := range metric.GetLabel() {
					have[label.GetName()] = label.GetValue()
				}
				if family.GetName() == name && maps.Equal(have, labels) {
					got = metric.GetCounter().GetValue()
				}
			}
		}
		return got > 0
	})
	if got != want {
		c.Errorf("%s%v is %v, want %v", name, labels, got, want)
	}
}

func metricsCountCalls(c *cell) {
	c.ownCluster(mpreg.Config{})
	c.wantUsable()
	c.wantError(c.do(call("fail", c.newProbe().key, "plain")), mpreg.Failed, yes)
	c.awaitIdle()
	role := "local"
	if c.executor == remote {
		role = "forwarded"
	}
	c.wantCount("mpreg_calls_total", map[string]string{"function": c.nameOf("add"), "role": role, "outcome": "ok"}, 1)
	c.wantCount("mpreg_calls_total", map[string]string{"function": c.nameOf("fail"), "role": role, "outcome": "failed"}, 1)
}

func metricsCountRejections(c *cell) {
	limitInFlight(c)
	c.wantCount("mpreg_refusals_total", map[string]string{"limit": "in_flight"}, 1)
}

func keptObserverContext(c *cell) {
	type observed struct {
		ctx  context.Context
		info json.RawMessage
	}
	events := make(chan observed, 64)
	c.ownCluster(mpreg.Config{}, mpreg.WithObserver(func(ctx context.Context, _ mpreg.Event) {
		events <- observed{ctx, encode(mpreg.InfoFromContext(ctx))}
	}))
	c.wantUsable()
	churn(c)
	c.awaitIdle()
	if len(events) == 0 {
		c.Fatal("the observer got no events")
	}
	for len(events) > 0 {
		e := <-events
		c.wantJSON(mpreg.InfoFromContext(e.ctx), e.info)
	}
}
