package protocoltest_test

import (
	"errors"
	"iter"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

const inputOffers = `{"fun":"items","idempotent":true,"input":{"position":0}},{"fun":"bytes","input":{"position":0,"bytes":true}}`

// onInputRoutes runs test with the node that a caller contacts, and the one for its workers.
func onInputRoutes(t *testing.T, test func(t *testing.T, entry, home *mpreg.Server)) {
	t.Run("local", func(t *testing.T) {
		s := nodetest.Serve(t, mpreg.Config{})
		test(t, s, s)
	})
	t.Run("relayed", func(t *testing.T) {
		entry := nodetest.Serve(t, mpreg.Config{})
		test(t, entry, nodetest.Serve(t, mpreg.Config{Peers: []string{entry.URL()}}))
	})
}

// upload calls fun with one argument, in the background.
func upload(t *testing.T, c *mpreg.Client, fun string, arg any) <-chan testkit.Outcome[mpreg.Value] {
	return testkit.Later(func() (mpreg.Value, error) { return c.With(mpreg.WaitForRoute()).Call(t.Context(), fun, arg) })
}

// accept reads a call with an input stream, and grants it credit.
func (p cborPeer) accept(credit int) testkit.WorkerCall {
	p.T.Helper()
	call := p.NextCall()
	if !strings.Contains(call.Text, `"args":[null],"input":0,`) {
		p.T.Fatalf("got the call %s", call.Text)
	}
	p.Send(pullMessage(call.U, credit))
	return call
}

func wantUploadError(t *testing.T, outcome <-chan testkit.Outcome[mpreg.Value], code mpreg.Code, executed mpreg.Executed) *mpreg.Error {
	t.Helper()
	e := nodetest.AsError(t, testkit.Within(t, "the call fails", outcome).Err)
	testkit.WantError(t, "upload", e, code, executed)
	return e
}

func TestWorkerInputFollowsCredit(t *testing.T) {
	onInputRoutes(t, func(t *testing.T, entry, home *mpreg.Server) {
		w := cborPeer{testkit.RegisterWorker(t, home.URL(), inputOffers)}
		outcome := upload(t, entry.Client(), "items", slices.Values([]int{1, 2, 3, 4}))
		call := w.accept(0)
		w.Alive()
		cost := len(inputMessage(call.U, "1")) + 64
		w.Send(pullMessage(call.U, cost+1))
		w.expect(inputMessage(call.U, "1"))
		w.expect(inputMessage(call.U, "2"))
		w.Send(pullMessage(call.U, cost-1)) // the credit is now 0
		w.Alive()
		w.Send(pullMessage(call.U, 2*cost+1))
		w.expect(inputMessage(call.U, "3"))
		w.expect(inputMessage(call.U, "4"))
		w.expect(inputEnd(call.U, 4))
		w.Respond(call, "10")
		if got := testkit.Within(t, "the result", outcome); got.Err != nil || got.Value.String() != "10" {
			t.Errorf("got %v, %v; want %q", got.Value, got.Err, "10")
		}
		w.Send(pullMessage(call.U, 1)) // ignored
		w.Alive()
	})
}

func TestWorkerInputEncodings(t *testing.T) {
	onInputRoutes(t, func(t *testing.T, entry, home *mpreg.Server) {
		w := dialCBOR(t, home)
		w.Register(inputOffers)
		client := nodetest.Connect(t, entry.URL(), mpreg.WithCodec(codec.CBOR{}))
		upload(t, client, "items", slices.Values([]any{[]int{1}, []byte{1, 2}, math.Inf(1)}))
		call := w.accept(1 << 20)
		w.expect(inputMessage(call.U, "[1]"))
		w.expect(`"item":null`, "/item", cborBlob)
		w.expect(`"item":null`, "/item", "fb7ff0000000000000") // JSON lacks it
		w.expect(inputEnd(call.U, 3))
		w.Respond(call, "null")

		caller := dialCBOR(t, entry)
		caller.Send(inputRequest("items", ""))
		call = w.accept(1 << 20)
		caller.expect(`"role":"pull"`)
		caller.send(inputMessage("7", "null"), "/item", cborMatrix)
		caller.Send(inputMessage("7", "1.0"))
		w.expect(`"item":null`, "/item", cborMatrix)
		w.expect(inputMessage(call.U, "1.0"))
		w.Respond(call, "null")
	})
}

// A stream that fails at the node cancels the call at the worker, which gets no end.
func TestWorkerInputFails(t *testing.T) {
	onInputRoutes(t, func(t *testing.T, entry, home *mpreg.Server) {
		w := cborPeer{testkit.DialWorker(t, home.URL(), websocket.Dialer{})}
		w.Exchange(`{"what":"HELLO","message_bytes":1000,"offers":[`+inputOffers+`]}`, `{"role":"server-response","u":"h","r":"ADDED","error":null}`)
		client := nodetest.Connect(t, entry.URL(), mpreg.WithCodec(codec.CBOR{}))
		for _, row := range []struct {
			fun  string
			item any
			code mpreg.Code
		}{
			{"bytes", "dGV4dA==", mpreg.InvalidArgument},
			{"items", math.NaN(), mpreg.InvalidArgument},
			{"bytes", make([]byte, 900), mpreg.ResourceExhausted}, // in base64
		} {
			outcome := upload(t, client, row.fun, slices.Values([]any{[]byte{1, 2}, row.item}))
			call := w.accept(1)
			w.expect(inputMessage(call.U, `"AQI="`))
			w.Send(pullMessage(call.U, 1000))
			w.expect(`{"role":"cancel","u":"` + call.U + `"}`)
			if e := wantUploadError(t, outcome, row.code, mpreg.ExecutedYes); e.Details["item"] != int64(1) {
				t.Errorf("%v has the details %v", e, e.Details)
			}
			w.Alive()
		}

		caller := cborPeer{testkit.DialWorker(t, entry.URL(), websocket.Dialer{})}
		caller.Send(inputRequest("items", ""))
		call := w.accept(1000)
		caller.expect(`"role":"pull"`)
		caller.Send(inputEnd("7", 1))
		w.expect(`{"role":"cancel","u":"` + call.U + `"}`)
		wantExecutedError(t, finalResponse(caller.Socket), mpreg.InvalidRequest, "reported 1 items, received 0")
	})
}

// The node knows that a worker's function waits only if the worker says so. A caller's upload could otherwise be
// timed out while the function is busy.
func TestWaitingWorkerIsAnnounced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := testkit.NewNetwork("node")
		nodetest.Serve(t, mpreg.Config{PingInterval: -1}, mpreg.WithListener(network["node"]))
		dialer := websocket.Dialer{NetDialContext: network.Dial}
		w := cborPeer{testkit.DialWorker(t, "ws://node", dialer)}
		w.Register(inputOffers)
		caller := cborPeer{testkit.DialWorker(t, "ws://node", dialer)}
		caller.Send(inputRequest("items", ""))
		call := w.accept(1000)
		caller.expect(pullMessage("7", firstInputWindow))
		testkit.Pass(5 * time.Second)
		caller.Alive()
		w.Send(pullMessage(call.U, 0))
		caller.expect(pullMessage("7", 0))
	})
}

func TestMalformedPull(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	w := cborPeer{testkit.RegisterWorker(t, s.URL(), inputOffers)}
	outcome := upload(t, s.Client(), "items", slices.Values([]int{1}))
	w.accept(-1)
	wantUploadError(t, outcome, mpreg.Internal, mpreg.ExecutedYes)
	got := w.Next() + w.Next()
	if !strings.Contains(got, `"code":1004`) || !strings.Contains(got, `"role":"cancel"`) {
		t.Errorf("the worker got %s, want a rejection and a cancellation", got)
	}
}

// A call moves to another worker until one has pulled. Afterwards not even the worker can undo that the function ran.
func TestWorkerInputIsRetriedUntilPulled(t *testing.T) {
	decline := func(w cborPeer, u string) {
		w.Send(`{"role":"internal-answer","u":"` + u + `","executed":"no","error":{"code":1012}}`)
	}
	for name, fail := range map[string]func(w cborPeer, u string){
		"declined": decline,
		"lost":     func(w cborPeer, _ string) { _ = w.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			onInputRoutes(t, func(t *testing.T, entry, home *mpreg.Server) {
				first := cborPeer{testkit.RegisterWorker(t, home.URL(), inputOffers)}
				outcome := upload(t, entry.Client(), "items", slices.Values([]int{1, 2}))
				call := first.NextCall()
				second := cborPeer{testkit.RegisterWorker(t, home.URL(), inputOffers)}
				fail(first, call.U)

				call = second.accept(1)
				second.expect(inputMessage(call.U, "1"))
				third := testkit.RegisterWorker(t, home.URL(), inputOffers)
				fail(second, call.U)
				wantUploadError(t, outcome, mpreg.Unavailable, mpreg.ExecutedYes)
				third.Alive()
			})
		})
	}
}

func TestInputReachesOnlyDeclaringWorkers(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	var others []testkit.Worker
	for _, input := range []string{`null`, `{"position":1}`, `{"bytes":true}`, `{"position":256}`, `0`} {
		others = append(others, testkit.RegisterWorker(t, s.URL(), `{"fun":"items","input":`+input+`}`))
	}
	var unread iter.Seq2[int, error] = func(yield func(int, error) bool) { yield(0, errors.New("the input was read")) }
	wantUploadError(t, upload(t, s.Client(), "items", unread), mpreg.InvalidArgument, mpreg.ExecutedNo)

	w := cborPeer{testkit.RegisterWorker(t, s.URL(), inputOffers)}
	for range len(others) + 1 { // whichever worker is tried first
		outcome := upload(t, s.Client(), "items", unread)
		w.Respond(w.NextCall(), "null")
		testkit.Must(t, testkit.Within(t, "the result", outcome).Err)
	}
	for _, other := range others {
		other.Alive()
		other.Exchange(`{"what":"GOODBYE"}`, `{"role":"server-response","u":"h","r":"GONE","error":null}`) // no call is unsent
	}
}

// A supervised worker passes its input on to a nested call, over the connection on which it receives it.
func TestSupervisedWorkerPassesInputOn(t *testing.T) {
	log := supervisingNode{&testkit.Journal{All: true}, t}
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithLogger(log.Logger()))
	s.MustRegister("first", func(in iter.Seq2[int, error]) (n int, err error) {
		for n, err = range in {
			break
		}
		return n, err
	})
	supervise(t, s, "wait")
	url, token, _ := log.key()
	w := cborPeer{testkit.DialWorker(t, url, showing(token))}
	w.Register(inputOffers)

	outcome := upload(t, s.Client(), "items", slices.Values([]int{5, 6}))
	call := w.accept(1)
	w.expect(inputMessage(call.U, "5"))
	w.Send(inputRequest("first", `"on_behalf_of":"`+call.U+`",`))
	w.expect(pullMessage("7", firstInputWindow))
	w.Send(inputMessage("7", "5"))
	w.Respond(call, string(finalResponse(w.Socket).R["a"]))
	if got := testkit.Within(t, "the result", outcome); got.Err != nil || got.Value.String() != "5" {
		t.Errorf("got %v, %v; want %q", got.Value, got.Err, "5")
	}
}
