package main

import (
	"testing"
	"time"
)

// TestExperiments runs each experiment briefly with each contender, on loopback and in this process.
func TestExperiments(t *testing.T) {
	tasks := []task{
		{Operation: downloadExperiment, Size: smallItem, Items: 100},
		{Operation: downloadExperiment, Size: bulkItem},
		{Operation: uploadExperiment, Size: smallItem, Items: 100},
		{Operation: uploadExperiment, Size: bulkItem},
		{Operation: duplexExperiment, Size: smallItem, Items: 100},
		{Operation: pingPongExperiment, Size: smallItem},
		{Operation: resultExperiment, Size: 1 << 17},
		{Operation: besideExperiment, Size: smallItem, Callers: 2},
		{Operation: burstExperiment, Size: 1000},
		{Operation: saturateExperiment, Size: 1000, Load: 1},
		{Operation: amongExperiment, Size: 1 << 17, Callers: 2},
		{Operation: idleExperiment, Size: idleEcho, Callers: 2},
	}
	for _, c := range []contender{mpregCBORService, mpregJSONService, grpcDefaultService, grpcTunedService, mpregStubs, gatewayStubs} {
		t.Run(c.name, func(t *testing.T) { testExperiments(t, c, tasks...) })
	}
	for _, c := range []contender{mpregShop(false), grpcShop(false)} {
		t.Run("shop on "+c.name, func(t *testing.T) {
			testExperiments(t, c, task{Operation: downloadExperiment, Items: 100}, task{Operation: uploadExperiment, Items: 100})
		})
	}
	for _, c := range []contender{mpregTransit, grpcTransit} {
		t.Run("application on "+c.name, func(t *testing.T) { testExperiments(t, c, task{Operation: pageExperiment, Callers: 8}) })
	}
	for _, c := range []contender{mpregTwoNodes, grpcTwoServers} {
		t.Run(c.name, func(t *testing.T) { testExperiments(t, c, task{Operation: intermediateExperiment, Size: 1 << 17}) })
	}
}

func testExperiments(t *testing.T, c contender, tasks ...task) {
	cl := startContender(t, c)
	for _, one := range tasks {
		one.Span = time.Millisecond
		s, err := cl.run(t.Context(), one)
		if err != nil {
			t.Errorf("%v: %v", one, err)
		} else if one.Items > 0 && (s.Calls == 0 || s.Calls%one.Items != 0) {
			t.Errorf("%v: counted %d items in streams of %d", one, s.Calls, one.Items)
		}
	}
}
