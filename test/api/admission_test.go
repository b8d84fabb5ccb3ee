package mpreg_test

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/testkit"
)

// These tests check that every counter of package admission returns to zero, however a request ends. A leak shows in no
// response until the node has lost so much capacity that it rejects everything.

// A requestKind is a named request.
type requestKind struct {
	name string
	releaseRequest
}

var requestKinds = []requestKind{
	{"small call", releaseRequest{function: "unlimited", argument: "x"}},
	{"large call", releaseRequest{function: "limited", argument: largeText}},
	{"nested call", releaseRequest{function: "nested", argument: largeText}},
	{"stream", releaseRequest{function: "download", argument: largeText, stream: true}},
	{"stream without items", releaseRequest{function: "download", stream: true}},
	{"call with an input stream", releaseRequest{function: "upload", argument: largeText, input: true}},
	{"graph", releaseRequest{graph: consumingGraph()}},
	{"fan-out", releaseRequest{graph: fanOutGraph()}},
	{"worker's call", releaseRequest{function: "worker.limited", argument: "x"}},
	{"worker's stream", releaseRequest{function: "worker.download", stream: true}},
	{"worker's input stream", releaseRequest{function: "worker.upload", argument: largeText, input: true}},
}

// consumingGraph has a leased result, and copies a part of it into an argument.
func consumingGraph() *mpreg.Request {
	r := mpreg.NewRequest()
	r.Add("consume", []any{r.Add("produce").Field(0)})
	return r
}

func fanOutGraph() *mpreg.Request {
	r := mpreg.NewRequest()
	r.Add("consume", r.Add("produce").Each())
	return r
}

// A requestEnding is a way for a request to end.
type requestEnding struct {
	name    string
	end     functionEnd
	timeout time.Duration

	// occupy makes the provider reject the request, until release is called. It may be nil.
	occupy func(c *admission.Controller) (release func())
	// interrupt is called while the function runs. It may be nil.
	interrupt func(r *releaseRig, cancel context.CancelFunc)
}

var (
	inSuccess      = requestEnding{name: "success"}
	inError        = requestEnding{name: "error", end: endWithError}
	inNoSlot       = requestEnding{name: "rejection for lack of slots", occupy: occupySlots}
	inNoMemory     = requestEnding{name: "rejection for lack of memory", occupy: occupyMemory}
	inTimeout      = requestEnding{name: "timeout", end: endWhenCanceled, timeout: 10 * time.Millisecond}
	inCancellation = requestEnding{
		name: "cancellation", end: endWhenCanceled,
		interrupt: func(_ *releaseRig, cancel context.CancelFunc) { cancel() },
	}
	inDisconnection = requestEnding{
		name: "loss of the caller's connection", end: endWhenCanceled,
		interrupt: func(r *releaseRig, _ context.CancelFunc) { r.disconnect() },
	}
)

// occupySlots takes all of a node's slots.
func occupySlots(c *admission.Controller) (release func()) { return admitUntilFull(c, 0) }

// occupyMemory takes more than all of a node's memory, as a single request may.
func occupyMemory(c *admission.Controller) (release func()) { return admitUntilFull(c, 1<<31-1) }

func admitUntilFull(c *admission.Controller, size int) (release func()) {
	var tickets []admission.Ticket
	for {
		ticket, rejection := c.Admit(admission.External, nil, size)
		if rejection != nil {
			break
		}
		tickets = append(tickets, ticket)
	}
	return func() {
		for i := range tickets {
			tickets[i].Finish()
		}
	}
}

// run sends a request, brings it to its ending, and checks that it has ended in that way. what names it in a failure.
func (r *releaseRig) run(what string, send sendFunc, request releaseRequest, ending requestEnding) {
	r.t.Helper()
	r.end.Store(int32(ending.end))
	r.reached.Store(false)
	rejects := ending.occupy != nil
	if rejects {
		release := ending.occupy(controllerOf(r.Node(providerNode).Server()))
		defer release()
	}
	ctx, cancel := context.WithCancel(r.t.Context())
	defer cancel()
	request.timeout = cmp.Or(ending.timeout, time.Minute)
	done := make(chan error, 1)
	go func() { done <- send(ctx, request) }()
	if ending.interrupt != nil {
		testkit.Eventually(r.t, what+" to reach its function", r.reached.Load)
		synctest.Wait()
		ending.interrupt(r, cancel)
	}
	err := <-done
	synctest.Wait() // lets the nodes finish what the caller has not waited for

	succeeds := ending.end == endWithResult && !rejects
	if (err == nil) != succeeds || r.reached.Load() == rejects {
		r.t.Fatalf("%s: got error %v, and function reached: %t; want success: %t, and function reached: %t",
			what, err, r.reached.Load(), succeeds, !rejects)
	}
}

func TestRequestsReleaseAdmission(t *testing.T) {
	type setting struct {
		entry     int
		hardLimit bool
	}
	settings := map[string]setting{
		"direct":                    {providerNode, false},
		"relayed with a hard limit": {relayNode, true},
	}
	if !testing.Short() {
		settings["direct with a hard limit"] = setting{providerNode, true}
		settings["relayed"] = setting{relayNode, false}
	}
	for name, s := range settings {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newReleaseRig(t, s.hardLimit)
				r.startWorker()
				for _, caller := range releaseCallers {
					r.runAllRequests(caller, s.entry)
				}
			})
		})
	}
}

// runAllRequests sends each kind of request with each ending. It scans once per kind, because a scan takes longer than
// a request, and a leak stays until then.
func (r *releaseRig) runAllRequests(caller releaseCaller, entry int) {
	// The disconnection is first, because it discards the caller's quota with any leak in it.
	endings := []requestEnding{inDisconnection, inSuccess, inError, inNoSlot, inNoMemory, inTimeout, inCancellation}
	if caller.name == inProcessCaller.name {
		endings = endings[1:]
	}
	send := caller.connect(r, entry)
	for _, kind := range requestKinds {
		what := fmt.Sprintf("%s (%s)", kind.name, caller.name)
		for _, ending := range endings {
			r.run(what+" ending in "+ending.name, send, kind.releaseRequest, ending)
		}
		r.wantReleased("each ending of a " + what)
	}
}

// TestCounterScanFindsCounters guards the other tests, which would pass if the scan lost its way to a counter.
func TestCounterScanFindsCounters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReleaseRig(t, true)
		r.end.Store(int32(endWhenCanceled))
		send := connectClient(r, providerNode)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for range 2 { // the second call waits for the first
			go func() { _ = send(ctx, releaseRequest{function: "limited", argument: "x"}) }()
		}
		testkit.Pass(time.Second)
		got := strings.Join(scanCounters(r.Node(providerNode).Server()), ", ")
		for _, want := range []string{"Controller.running = 2", "Quota.bytes = ", "Semaphore.acquired = 1", "Queue.waiting = 1"} {
			if !strings.Contains(got, want) {
				t.Errorf("scan of a node with a running and a waiting call: got %s, want %q among them", got, want)
			}
		}
	})
}
