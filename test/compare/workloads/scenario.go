package main

import (
	"context"
	"sync"
	"testing"
	"time"
)

// A scenario is a workload on a host, with or without an incident.
type scenario struct {
	name     string // as dimensions
	workload workload
	host     host
	incident *incident // nil if there is none
}

const (
	// healthyAftermath is how long the nodes are watched after the last call, because they report some problems late.
	healthyAftermath = 2 * time.Minute

	// leadTime is how long traffic runs before an incident, so that nodes know what is normal. It is not a multiple of any
	// pace: the incident should meet calls in flight, and not race with their start.
	leadTime = 21*time.Second + 30*time.Millisecond

	// aftermath is how long traffic continues after an incident. A remedy that outlasts its fault shows in that time.
	aftermath = 3 * time.Minute

	// From recoveryTime after the incident, only every thinning-th call is made, which saves most of a run's time.
	recoveryTime = 20 * time.Second
	thinning     = 5
)

func (s scenario) run(t *testing.T) *report {
	w := newWorld(t, s)
	w.start()
	watching, stopWatching := context.WithCancel(t.Context())
	var watcher sync.WaitGroup
	watcher.Go(func() { w.watch(watching) })

	traffic := w.newTraffic(s.workload, callersHost)
	if s.incident == nil {
		for range s.workload.calls {
			traffic.send(noPhase)
			sleep(s.workload.every)
		}
		traffic.wait()
		sleep(healthyAftermath)
		w.report.count(signal{measure: "wire-bytes"}, int(w.network.Bytes()))
	} else {
		s.runIncident(w, traffic)
	}
	stopWatching()
	watcher.Wait()
	w.inspect(atEnd)
	w.stop()

	// A scenario that a mistake has broken would fail alike in all versions, and so compare nothing.
	if served, failed := w.report.calls(); served == 0 || (failed > 0 && s.host == host{}) {
		t.Errorf("%d calls were served, and %d have failed:\n%s", served, failed, w.report.outcomes(s.name))
	}
	return w.report
}

// runIncident sends calls before, during and after the incident. Those before it count as during, because it may hit them.
func (s scenario) runIncident(w *world, traffic *traffic) {
	over := make(chan time.Time, 1)
	go func() {
		sleep(leadTime)
		s.incident.strike(w)
		w.inspect(during)
		over <- time.Now()
	}()
	for len(over) == 0 {
		traffic.send(during)
		sleep(s.workload.pace)
	}
	end := <-over
	for i := 0; time.Since(end) < aftermath; i++ {
		if time.Since(end) < recoveryTime || i%thinning == 0 {
			traffic.send(after)
		}
		sleep(s.workload.pace)
	}
	traffic.wait()
}
