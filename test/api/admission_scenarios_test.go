package mpreg_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fxamacker/cbor/v2"
	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire/cborext"
	"github.com/mpreg/mpreg/mpregtest"
)

// These tests complement TestRequestsReleaseAdmission with situations that a single request on a healthy cluster does
// not reach.

// withAndWithoutHardLimit runs a scenario on a new rig for each setting, and then checks the counters.
func withAndWithoutHardLimit(t *testing.T, scenario func(t *testing.T, r *releaseRig), opts ...mpregtest.Option) {
	limits := []bool{true, false}
	if testing.Short() {
		limits = limits[:1] // a hard limit only adds counters
	}
	for _, hardLimit := range limits {
		t.Run(fmt.Sprintf("hard limit %t", hardLimit), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newReleaseRig(t, hardLimit, opts...)
				scenario(t, r)
				r.wantReleased("the scenario")
			})
		})
	}
}

// crash kills a node, and starts it again once the others have noticed.
func (r *releaseRig) crash(node int) {
	r.Node(node).Kill()
	r.WaitConverged()
	r.Node(node).Restart()
	r.WaitConverged()
}

func TestLostProviderReleasesAdmission(t *testing.T) {
	withAndWithoutHardLimit(t, func(_ *testing.T, r *releaseRig) {
		send := connectClient(r, relayNode)
		for _, kind := range requestKinds {
			crash := func() { r.crash(providerNode) }
			switch {
			case strings.HasPrefix(kind.function, "worker."):
				crash = r.startWorker()
			case kind.graph != nil:
				crash = func() { r.crash(consumerNode) }
			}
			what := "a " + kind.name + " whose provider crashed"
			r.run(what, send, kind.releaseRequest, requestEnding{
				end:       endWhenCanceled,
				interrupt: func(*releaseRig, context.CancelFunc) { crash() },
			})
			r.wantReleased(what)
		}
	})
}

// transferStep is the latency at which a message that exceeds the buffer of a connection arrives in several steps.
const transferStep = time.Millisecond

// TestInterruptedTransfersReleaseAdmission breaks connections within a message.
func TestInterruptedTransfersReleaseAdmission(t *testing.T) {
	call := releaseRequest{function: "unlimited", argument: strings.Repeat(largeText, 2)}
	graph := mpreg.NewRequest()
	graph.Add("echo", "").After(graph.Add("consume", graph.Add("produce")))
	withAndWithoutHardLimit(t, func(_ *testing.T, r *releaseRig) {
		for _, caller := range networkCallers {
			r.interruptEachStep("disconnections ("+caller.name+")", caller.connect(r, providerNode), call, r.disconnect)
		}
		send := connectInProcess(r, relayNode)
		crashProvider := func() { r.crash(providerNode) }
		r.interruptEachStep("crashes during a call", send, call, crashProvider)
		r.interruptEachStep("crashes during a graph", send, releaseRequest{graph: graph}, crashProvider)
	}, mpregtest.Latency(transferStep))
}

// interruptEachStep repeats a request, and interrupts it one step later each time, until it finishes first.
func (r *releaseRig) interruptEachStep(what string, send sendFunc, request releaseRequest, interrupt func()) {
	r.t.Helper()
	const maxSteps = 50
	request.timeout = time.Second
	for delay := transferStep / 2; delay < maxSteps*transferStep; delay += transferStep {
		done := make(chan error, 1)
		go func() { done <- send(r.t.Context(), request) }()
		select {
		case err := <-done:
			if err != nil {
				r.t.Fatalf("request after %s: got %v, want success", what, err)
			}
			r.wantReleased(what)
			return
		case <-time.After(delay):
			interrupt()
			<-done
		}
	}
	r.wantReleased(what)
	r.t.Fatalf("request after %s: still running after %d steps, want it to finish", what, maxSteps)
}

// TestWaitingRequestsReleaseAdmission sends more requests at once than the limits allow, so that some wait for a slot or
// for the budget of results, and others are rejected. Which ones does not matter here.
func TestWaitingRequestsReleaseAdmission(t *testing.T) {
	smallMemory := mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.MaxInFlightBytes = 1 << 20 })
	withAndWithoutHardLimit(t, func(t *testing.T, r *releaseRig) {
		r.startWorker()
		for _, entry := range []int{relayNode, providerNode} {
			send := connectClient(r, entry)
			for _, kind := range requestKinds {
				for _, end := range []functionEnd{endWithResult, endWhenCanceled} {
					r.end.Store(int32(end))
					kind.timeout = 50 * time.Millisecond
					var requests sync.WaitGroup
					for range 4 {
						requests.Go(func() { _ = send(t.Context(), kind.releaseRequest) })
					}
					requests.Wait()
				}
			}
			r.wantReleased("bursts through " + r.Node(entry).Name())
		}
	}, smallMemory)
}

// TestUnreadResponsesReleaseAdmission has callers that read nothing, and then disconnect.
func TestUnreadResponsesReleaseAdmission(t *testing.T) {
	withAndWithoutHardLimit(t, func(t *testing.T, r *releaseRig) {
		provider := r.Node(providerNode)
		provider.Server().MustRegister("feed", func(string) iter.Seq2[string, error] {
			item := largeText[:20<<10] // small enough to be copied into a write queue
			return func(yield func(string, error) bool) {
				for yield(item, nil) {
				}
			}
		})
		r.WaitConverged()
		for _, request := range []releaseRequest{
			{function: "feed", stream: true},
			{function: "download", argument: largeText, stream: true},
			{function: "unlimited", argument: strings.Repeat(largeText, 3)},
		} {
			for _, node := range []*mpregtest.Node{r.Node(relayNode), provider} {
				request.timeout = time.Minute
				socket := testkit.Dial(t, node.URL(), websocket.Dialer{NetDialContext: r.dial})
				socket.Send(`{"role":"rpc","u":"1",` + request.jsonFields() + "}")
				httpRequest, err := request.inHTTP(t.Context(), node.Name())
				testkit.Must(t, err)
				response, err := (&http.Transport{DialContext: r.dial}).RoundTrip(httpRequest)
				testkit.Must(t, err)
				if response.StatusCode != http.StatusOK {
					t.Errorf("%s over HTTP: got status %d, want 200", request.function, response.StatusCode)
				}
				synctest.Wait()
				r.disconnect()
				_ = response.Body.Close()
				r.wantReleased(fmt.Sprintf("unread responses of %s from %s", request.function, node.Name()))
			}
		}
	})
}

// TestHedgesReleaseAdmission has two attempts of one command, each of which reserves memory for the result.
func TestHedgesReleaseAdmission(t *testing.T) {
	withAndWithoutHardLimit(t, func(t *testing.T, r *releaseRig) {
		var attempts atomic.Int32
		for _, node := range r.Nodes() {
			node.Server().MustRegister("slow", mpreg.Func(func() string {
				attempts.Add(1)
				testkit.Pass(10 * time.Millisecond)
				return largeText
			}, mpreg.Idempotent()))
		}
		r.WaitConverged()
		_, err := r.Node(relayNode).Client(mpreg.Hedge(time.Millisecond)).Call(t.Context(), "slow")
		if got := attempts.Load(); err != nil || got != 2 {
			t.Errorf("hedged call: got %d attempts and error %v, want 2 attempts and success", got, err)
		}
	})
}

func TestListingsReleaseAdmission(t *testing.T) {
	withAndWithoutHardLimit(t, func(t *testing.T, r *releaseRig) {
		node := r.Node(providerNode)
		controller := controllerOf(node.Server())
		for _, client := range []*mpreg.Client{node.Client(), node.Server().Client()} {
			client = client.With(mpreg.Timeout(time.Second), mpreg.OnNode(node.Name()))
			list := func() error {
				_, peersErr := client.Call(t.Context(), "mpreg.peers")
				_, describeErr := client.Call(t.Context(), "mpreg.describe", "limited")
				return errors.Join(peersErr, describeErr)
			}
			testkit.Must(t, list())

			release := occupySlots(controller) // listings then take the slots for monitoring
			testkit.Must(t, list())
			release()

			release = occupyMemory(controller)
			_, err := client.Call(t.Context(), "mpreg.functions")
			testkit.WantError(t, "listing on a node without memory", err, mpreg.ResourceExhausted, nil)
			release()
		}
	})
}

func TestHandlersReleaseAdmission(t *testing.T) {
	withAndWithoutHardLimit(t, func(t *testing.T, r *releaseRig) {
		node := r.Node(providerNode)
		node.Server().Handle("/own", http.NotFoundHandler())
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+node.Name()+"/own", http.NoBody)
		testkit.Must(t, err)
		response, err := (&http.Transport{DialContext: r.dial}).RoundTrip(request)
		testkit.Must(t, err)
		testkit.Must(t, response.Body.Close())
		testkit.Must(t, node.Stop())

		// A sync.WaitGroup counts the handlers, and the scan cannot read that.
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if !controllerOf(node.Server()).WaitHandlers(ctx) {
			t.Error("after a handler has returned: the node still waits for it, want it finished")
		}
	})
}

func TestExpandedArraysReleaseAdmission(t *testing.T) {
	data, err := cbor.Marshal(cbor.Tag{Number: 64, Content: make([]byte, 4<<10)}) // a typed array of uint8
	testkit.Must(t, err)
	array := codec.Raw(codec.CBOR{}, cborext.Mark(data))
	withAndWithoutHardLimit(t, func(t *testing.T, r *releaseRig) {
		node := r.Node(providerNode)
		node.Server().MustRegister("expand", func(any, int) {})
		client := node.Client()
		_, err := client.Call(t.Context(), "expand", array, 1)
		testkit.Must(t, err)
		_, err = client.Call(t.Context(), "expand", array, "one")
		testkit.WantError(t, "call with a wrong second argument", err, mpreg.InvalidArgument, nil)
	})
}

// TestSharedInputsReleaseAdmission uses one leased result on two nodes, concurrently and again later, both from memory
// and from disk.
func TestSharedInputsReleaseAdmission(t *testing.T) {
	graph := mpreg.NewRequest()
	list := graph.Add("produce")
	first := graph.Add("consume", list)
	graph.Add("consume", list)
	graph.Add("consume", list).After(first)
	graph.Add("unlimited", list.Field(0))
	for name, leaseMemory := range map[string]int64{"in memory": 1 << 20, "on disk": 1} {
		t.Run(name, func(t *testing.T) {
			withAndWithoutHardLimit(t, func(_ *testing.T, r *releaseRig) {
				r.run("graph", connectClient(r, relayNode), releaseRequest{graph: graph}, inSuccess)
			}, mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.LeaseMemoryBytes = leaseMemory }))
		})
	}
}

// TestUnusableInputsReleaseAdmission fails a command after it has fetched one of its inputs.
func TestUnusableInputsReleaseAdmission(t *testing.T) {
	graph := mpreg.NewRequest()
	graph.Add("consume", []any{graph.Add("produce"), graph.Add("produce").Field(7)})
	withAndWithoutHardLimit(t, func(t *testing.T, r *releaseRig) {
		_, err := r.Node(relayNode).Client().Do(t.Context(), graph)
		testkit.WantError(t, "graph that refers to a missing element", err, mpreg.InvalidArgument, mpreg.ExecutedNo)
	})
}

// TestUnstoredResultsReleaseAdmission has results that exceed the space for leases.
func TestUnstoredResultsReleaseAdmission(t *testing.T) {
	withAndWithoutHardLimit(t, func(_ *testing.T, r *releaseRig) {
		r.run("graph", connectClient(r, relayNode), releaseRequest{graph: consumingGraph()}, inSuccess)
	}, mpregtest.Config(func(_ int, cfg *mpreg.Config) {
		cfg.LeaseMemoryBytes = 1
		cfg.MaxLeaseBytes = 1
	}))
}

// TestMigratedResultsReleaseAdmission stops the holder of a result that a graph still needs, which moves the result to
// the coordinator.
func TestMigratedResultsReleaseAdmission(t *testing.T) {
	graph := mpreg.NewRequest()
	graph.Add("consume", graph.Add("produce")).After(graph.Add("consume", ""))
	withAndWithoutHardLimit(t, func(t *testing.T, r *releaseRig) {
		r.run("graph whose producer stops", connectClient(r, relayNode), releaseRequest{graph: graph}, requestEnding{
			end: endWhenCanceled,
			interrupt: func(_ *releaseRig, cancel context.CancelFunc) {
				testkit.Must(t, r.Node(providerNode).Stop())
				if got := r.Node(relayNode).Server().Status().Leases.Count; got != 1 {
					t.Errorf("after the producer stopped: the coordinator holds %d results, want 1", got)
				}
				cancel()
			},
		})
	})
}
