package protocoltest_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestWorkersAreBalanced: a call goes to the worker that has the fewest calls,
// whichever functions these call.
func TestWorkersAreBalanced(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	a := testkit.RegisterWorker(t, s.URL(), `{"fun":"f"},{"fun":"g"}`)
	b := testkit.RegisterWorker(t, s.URL(), `{"fun":"f"}`)
	c := nodetest.Connect(t, s.URL())
	var jobs []testkit.WorkerCall
	var results []<-chan testkit.Outcome[string]
	call := func(fn string, to testkit.Worker) {
		t.Helper()
		result := testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), c, fn) })
		jobs, results = append(jobs, to.NextCall()), append(results, result)
	}
	call("g", a)
	call("g", a)
	call("f", b)
	call("f", b)
	a.Respond(jobs[0], `"0"`)
	testkit.Within(t, "the result", results[0])
	call("f", a)
	for i, to := range map[int]testkit.Worker{1: a, 2: b, 3: b, 4: a} {
		to.Respond(jobs[i], fmt.Sprintf(`"%d"`, i))
		if got := testkit.Within(t, "the result", results[i]); got.Value != fmt.Sprint(i) || got.Err != nil {
			t.Errorf("call %d: %v", i, got)
		}
	}
	// Workers with equally many calls take turns.
	for range 4 {
		first := testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), c, "f") })
		second := testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), c, "f") })
		a.Respond(a.NextCall(), `"well"`)
		b.Respond(b.NextCall(), `"well"`)
		testkit.Within(t, "the first result", first)
		testkit.Within(t, "the second result", second)
	}
}

// TestLastWorkerLost: if no other worker is left, an idempotent call fails
// too, and may have run.
func TestLastWorkerLost(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	w := testkit.RegisterWorker(t, s.URL(), `{"fun":"f","idempotent":true}`)
	lost := testkit.Later(func() (mpreg.Value, error) { return s.Client().Call(t.Context(), "f") })
	w.NextCall()
	testkit.Must(t, w.Close())
	if e := nodetest.AsError(t, testkit.Within(t, "the result", lost).Err); e.Code != mpreg.Unavailable || e.Executed != mpreg.ExecutedMaybe ||
		!strings.HasPrefix(e.Message, "worker disconnected during the call: ") {
		t.Errorf("got %v", e)
	}
	if _, err := s.Client().Call(t.Context(), "f"); !errors.Is(err, mpreg.Unavailable) {
		t.Errorf("then %v", err)
	}
}

// TestWorkerGoodbye: a function that a worker withdraws is gone when the node
// has answered, and running calls go on.
func TestWorkerGoodbye(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	w := testkit.RegisterWorker(t, s.URL(), `{"fun":"f"},{"fun":"f","locs":["a"]},{"fun":"g"},{"fun":"h","locs":["a","b"]},{"fun":"h","locs":["a"]}`)
	other := testkit.RegisterWorker(t, s.URL(), `{"fun":"g"}`)
	c := nodetest.Connect(t, s.URL())
	running := testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), c.With(mpreg.At("a")), "f") })
	j := w.NextCall()
	const gone = `{"role":"server-response","u":"h","r":"GONE","error":null}`
	for _, step := range []struct {
		notice string
		want   []string
	}{
		{`{"what":"GOODBYE","funs":["f","unknown"]}`, []string{"g[]", "h[a]", "h[a b]"}},
		{`{"what":"GOODBYE","offers":[{"fun":"h","locs":["b","a"]}]}`, []string{"g[]", "h[a]"}},
		{`{"what":"GOODBYE","funs":["g"],"locs":["a"]}`, []string{"g[]", "h[a]"}},
		{`{"what":"GOODBYE","funs":["g"]}`, []string{"g[]", "h[a]"}}, // the other worker offers it now
		{`{"what":"GOODBYE","offers":[]}`, []string{"g[]", "h[a]"}},
		{`{"what":"GOODBYE","funs":["echo"]}`, []string{"g[]", "h[a]"}},
		{`{"what":"GOODBYE"}`, []string{"g[]"}},
		{`{"what":"GOODBYE","funs":[]}`, []string{"g[]"}},
	} {
		w.Exchange(step.notice, gone)
		if diff := cmp.Diff(step.want, offersOf(s)); diff != "" {
			t.Errorf("after %s (-want +got):\n%s", step.notice, diff)
		}
	}
	w.Respond(j, `"in peace"`)
	if got := testkit.Within(t, "the result", running); got.Value != "in peace" || got.Err != nil {
		t.Errorf("the running call: %v", got)
	}
	roundTrip(other, c, "g")
	w.Register(`{"fun":"f"}`)
	roundTrip(w, c, "f")
	testkit.DialWorker(t, s.URL(), websocket.Dialer{}).Exchange(`{"what":"GOODBYE"}`, gone) // this one has never said HELLO
}

// TestWorkerCallTooLarge: a call that is larger than a message may be is refused, and
// costs no worker its link.
func TestWorkerCallTooLarge(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{MaxMessageBytes: 4096})
	w := testkit.RegisterWorker(t, s.URL(), `{"fun":"f"}`)
	c := nodetest.Connect(t, s.URL())
	r := mpreg.NewRequest()
	half := r.Add("echo", strings.Repeat("x", 2048))
	r.Add("f", half, half)
	_, err := c.Do(t.Context(), r)
	if e := nodetest.AsError(t, err); e.Code != mpreg.ResourceExhausted || e.Executed != mpreg.ExecutedNo || e.Details["limit"] != "message_bytes" || e.Function != "f" {
		t.Errorf("got %v %v, want resource_exhausted, executed no, limit %q and Function %q", e, e.Details, "message_bytes", "f")
	}
	roundTrip(w, c, "f") // this is the first call that the worker gets

	// A worker may take less than the node.
	w.Exchange(`{"what":"HELLO","message_bytes":1000,"offers":[{"fun":"f"}]}`, `{"role":"server-response","u":"h","r":"ADDED","error":null}`)
	_, err = c.Call(t.Context(), "f", strings.Repeat("x", 1000))
	if e := nodetest.AsError(t, err); e.Code != mpreg.ResourceExhausted || e.Executed != mpreg.ExecutedNo || e.Details["max"] != int64(1000) {
		t.Errorf("got %v %v", e, e.Details)
	}
	roundTrip(w, c, "f")
}

// TestWorkerReceivesRegistrationLocs: a worker with several offers of a function is told which of them a call
// is for.
func TestWorkerReceivesRegistrationLocs(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	w := testkit.RegisterWorker(t, s.URL(), `{"fun":"f","locs":["small"]},{"fun":"f","locs":["large","gpu"]}`)
	for _, row := range []struct{ at, want string }{
		{"small", `"locs":["small"],"offer_locs":["small"],`},
		{"gpu", `"locs":["gpu"],"offer_locs":["gpu","large"],`},
	} {
		result := testkit.Later(func() (mpreg.Value, error) { return s.Client().With(mpreg.At(row.at)).Call(t.Context(), "f") })
		j := w.NextCall()
		if !strings.Contains(j.Text, row.want) {
			t.Errorf("at %s: got %s", row.at, j.Text)
		}
		w.Respond(j, "1")
		testkit.Must(t, testkit.Within(t, "the result", result).Err)
	}
}

// TestWorkerDrain: a drain waits for calls that run at workers like for others.
// Meanwhile no new worker is accepted.
func TestWorkerDrain(t *testing.T) {
	s := nodetest.NewServer(t, mpreg.Config{})
	stop := nodetest.Run(t, s)
	w := testkit.RegisterWorker(t, s.URL(), `{"fun":"f"}`)
	late := testkit.DialWorker(t, s.URL(), websocket.Dialer{})
	c := nodetest.Connect(t, s.URL())
	result := testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), c, "f") })
	j := w.NextCall()
	ended := testkit.Later(func() (struct{}, error) { return struct{}{}, stop() })
	testkit.Eventually(t, "node is draining", func() bool {
		_, err := s.Client().Call(t.Context(), "echo", 1)
		return errors.Is(err, mpreg.Unavailable)
	})
	for _, h := range []testkit.Worker{late, w} {
		h.Notify(`{"what":"HELLO","funs":["g"]}`)
		if a := h.Rejection(); a.Role != "server-response" || a.Error.Code != int(mpreg.Unavailable) || a.Error.Details["executed"] != "no" {
			t.Errorf("got %s, want Role %q, unavailable and executed %q", a.Text, "server-response", "no")
		}
	}
	w.Respond(j, `"finished"`)
	if got := testkit.Within(t, "the result", result); got.Value != "finished" || got.Err != nil {
		t.Errorf("got %v, want %q", got, "finished")
	}
	if _, _, err := w.ReadMessage(); !websocket.IsCloseError(err, websocket.CloseGoingAway) {
		t.Errorf("the worker's link ended with %v", err)
	}
	if _, _, err := late.ReadMessage(); !websocket.IsCloseError(err, websocket.CloseGoingAway) {
		t.Errorf("the other's link ended with %v", err)
	}
	if end := testkit.Within(t, "the end of Serve", ended); end.Err != nil {
		t.Error(end.Err)
	}
}

// TestWorkerDeadline: the worker is told how long its caller waits, and when
// the caller has given up.
func TestWorkerDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := testkit.NewNetwork("node")
		s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithListener(network["node"]))
		w := testkit.DialWorker(t, "ws://node", websocket.Dialer{NetDialContext: network.Dial})
		w.Register(`{"fun":"f"}`)
		c := nodetest.Connect(t, "ws://node", mpreg.WithDialer(network.Dial), mpreg.Timeout(900*time.Millisecond))
		result := testkit.Later(func() (mpreg.Value, error) { return c.Call(t.Context(), "f") })
		j := w.NextCall()
		if j.TimeoutMS == nil || *j.TimeoutMS != 900 {
			t.Errorf("got %s, want a timeout of 900 ms", j.Text)
		}
		if e := nodetest.AsError(t, (<-result).Err); e.Code != mpreg.DeadlineExceeded || e.Executed != mpreg.ExecutedMaybe {
			t.Errorf("got %v, want deadline_exceeded and executed maybe", e)
		}
		if got, want := w.Next(), `{"role":"cancel","u":"`+j.U+`"}`; got != want {
			t.Errorf(" got %s\nwant %s", got, want)
		}
		w.Respond(j, `1`)
		w.Respond(j, `2`)
		roundTrip(w, nodetest.Connect(t, "ws://node", mpreg.WithDialer(network.Dial)), "f")
		_ = s
	})
}

// TestWorkerStopsReading: a worker that does not read loses its link, and its callers
// get an error in time.
func TestWorkerStopsReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := testkit.NewNetwork("node")
		nodetest.Serve(t, mpreg.Config{WriteTimeout: 5 * time.Second, MaxQueueBytes: 1000}, mpreg.WithListener(network["node"]))
		w := testkit.DialWorker(t, "ws://node", websocket.Dialer{NetDialContext: network.Dial})
		w.Register(`{"fun":"f"}`)
		c := nodetest.Connect(t, "ws://node", mpreg.WithDialer(network.Dial))
		var results []<-chan testkit.Outcome[mpreg.Value]
		for range 5 {
			results = append(results, testkit.Later(func() (mpreg.Value, error) { return c.Call(t.Context(), "f", strings.Repeat("x", 600)) }))
		}
		start, no := time.Now(), 0
		for _, result := range results {
			e := nodetest.AsError(t, (<-result).Err)
			if e.Code != mpreg.Unavailable || e.Executed == mpreg.ExecutedYes {
				t.Errorf("got %v", e)
			}
			if e.Executed == mpreg.ExecutedNo {
				no++
			}
		}
		if took := time.Since(start); took > 10*time.Second || no == 0 {
			t.Errorf("took %v of fake time; %d surely did not start", took, no)
		}
	})
}

// TestWorkersOfACluster: callers of any node reach the workers of all nodes. If
// a worker is lost, the call is tried at another node's worker if that does no
// harm.
func TestWorkersOfACluster(t *testing.T) {
	nodes := nodetest.Trio(t, func(int, *mpreg.Server) {})
	offer := `{"fun":"f","locs":["gpu"],"idempotent":true}`
	first := testkit.RegisterWorker(t, nodes[1].URL(), offer)
	nodetest.Acquainted(t, nodes[:]...)
	c := nodetest.Connect(t, nodes[0].URL()).With(mpreg.At("gpu"))
	result := testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), c, "f") })
	first.NextCall()
	second := testkit.RegisterWorker(t, nodes[2].URL(), offer)
	nodetest.Acquainted(t, nodes[:]...)
	testkit.Must(t, first.Close())
	j := second.NextCall()
	second.Respond(j, `"from node-2"`)
	if got := testkit.Within(t, "the result", result); got.Value != "from node-2" || got.Err != nil {
		t.Errorf("got %v, want %q", got, "from node-2")
	}
	second.Exchange(`{"what":"GOODBYE"}`, `{"role":"server-response","u":"h","r":"GONE","error":null}`)
	nodetest.Acquainted(t, nodes[:]...)
	if _, err := nodetest.Connect(t, nodes[0].URL()).With(mpreg.At("gpu")).Call(t.Context(), "f"); !errors.Is(err, mpreg.Unavailable) {
		t.Errorf("then %v", err)
	}
}
