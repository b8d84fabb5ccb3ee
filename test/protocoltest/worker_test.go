package protocoltest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestWorkerCall: a worker gets a call as its caller made it, and the caller
// gets the answer of the worker, byte for byte.
func TestWorkerCall(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	w := testkit.RegisterWorker(t, s.URL(), `{"fun":"f","locs":["gpu","v2"],"doc":"Weighs."}`)
	c := nodetest.Connect(t, s.URL()).With(mpreg.At("gpu"), mpreg.Header("tenant", "blue"))
	result := testkit.Later(func() (mpreg.Value, error) {
		return c.Call(t.Context(), "f", 1, []any{1.5, nil}, mpreg.Kwargs{"lr": 0.5})
	})
	j := w.NextCall()
	want := `{"role":"internal-rpc","u":"w1","command":"f","args":[1,[1.5,null]],"kwargs":{"lr":0.5},"results":{},"locs":["gpu"],"offer_locs":["gpu","v2"],"headers":{"tenant":"blue"}}`
	if j.Text != want {
		t.Errorf(" got %s\nwant %s", j.Text, want)
	}
	w.Respond(j, `[1.0, 9007199254740993,18446744073709551615]`)
	got := testkit.Within(t, "the result", result)
	if got.Err != nil || string(got.Value.Bytes()) != `[1.0, 9007199254740993,18446744073709551615]` {
		t.Errorf("got %s, %v", got.Value.Bytes(), got.Err)
	}
}

// TestWorkerCallFromJSON: on the same websocket a worker is also a client, of
// its own functions and of others. Answers have the kind of message that the
// HELLO had.
func TestWorkerCallFromJSON(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	w := testkit.RegisterWorker(t, s.URL(), `{"fun":"double"}`)
	w.Send(`{"role":"rpc","u":"w1","cmds":[{"name":"a","fun":"echo","args":[4]},{"name":"b","fun":"double","args":["a"]},{"name":"c","fun":"echos","args":["b","b"]}]}`)
	j := w.NextCall()
	if string(j.Args[0]) != "4" || j.U != "w1" {
		t.Errorf("got %s", j.Text)
	}
	w.Respond(j, `8`)
	if got, want := w.Next(), `{"role":"rpc-response","u":"w1","r":{"c":[8,8]},"error":null}`; got != want {
		t.Errorf(" got %s\nwant %s", got, want)
	}

	testkit.Must(t, w.WriteMessage(websocket.BinaryMessage, []byte(`{"role":"server","u":"b","server":{"what":"STATUS"}}`)))
	kind, data, err := w.ReadMessage()
	if want := `{"role":"server-response","u":"b","r":"STATUS","error":null}`; kind != websocket.BinaryMessage || string(data) != want || err != nil {
		t.Errorf("a notice in a binary message: %d %s, %v", kind, data, err)
	}
}

// TestWorkerIsListed: other nodes and clients see its functions as the node's
// own.
func TestWorkerIsListed(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	testkit.Must(t, s.Register("f", func() {}))
	w := testkit.RegisterWorker(t, s.URL(), `{"fun":"f","locs":["v2","gpu","v2"],"idempotent":true,"doc":"Weighs."}`)
	c := nodetest.Connect(t, s.URL())
	described, err := mpreg.Call[[]mpreg.Description](t.Context(), c, "mpreg.describe", "f")
	testkit.Must(t, err)
	if len(described) != 2 {
		t.Fatalf("got %+v", described)
	}
	d := described[1]
	want := mpreg.FunctionInfo{Name: "f", Locs: []string{"gpu", "v2"}, Signature: "(...any) any", Doc: "Weighs."}
	if diff := cmp.Diff(want, d.FunctionInfo); diff != "" || !d.Idempotent || !d.Variadic || len(d.Params) != 1 {
		t.Errorf("%+v (-want +got):\n%s", d, diff)
	}
	listed, err := mpreg.Call[any](t.Context(), c, "mpreg.functions")
	testkit.Must(t, err)
	if !strings.Contains(fmt.Sprint(listed), "Weighs.") {
		t.Errorf("mpreg.functions has %v", listed)
	}
	testkit.Must(t, w.Close())
	testkit.Eventually(t, "the worker's function is gone", func() bool { return len(s.Functions()) == 1 })
}

// TestWorkerHellosAdd: further HELLOs add functions, also in the older form. A
// function that is offered again is not listed twice, and may make another
// promise.
func TestWorkerHellosAdd(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	w := testkit.RegisterWorker(t, s.URL(), `{"fun":"f"},{"fun":"f","locs":["a"]},{"fun":"f"}`)
	w.Exchange(`{"what":"HELLO","cluster_id":"default-cluster","funs":["f","g"],"locs":["a"]}`,
		`{"role":"server-response","u":"h","r":"ADDED","error":null}`)
	w.Register(``)
	w.Register(`{"fun":"g","locs":["a"],"idempotent":true,"doc":"new"}`)
	if diff := cmp.Diff([]string{"f[]", "f[a]", "g[a]"}, offersOf(s)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if f, ok := s.Lookup("g", "a"); !ok || f.String() != "(...any) any" {
		t.Errorf("got %v, %t; want %q", f, ok, "(...any) any")
	}
	if d := s.Describe("g"); len(d) != 1 || !d[0].Idempotent || d[0].Doc != "new" {
		t.Errorf("got %+v", d)
	}
	// A function has a promise only if all workers that offer it make it.
	other := testkit.RegisterWorker(t, s.URL(), `{"fun":"g","locs":["a"]}`)
	if d := s.Describe("g"); len(d) != 1 || d[0].Idempotent || d[0].Doc != "new" {
		t.Errorf("with a worker that does not promise: %+v", d)
	}
	other.Exchange(`{"what":"GOODBYE"}`, `{"role":"server-response","u":"h","r":"GONE","error":null}`)
	if d := s.Describe("g"); len(d) != 1 || !d[0].Idempotent {
		t.Errorf("without that worker: %+v", d)
	}
}

// TestWorkerHelloRejected: if a HELLO is refused, none of its functions are
// offered, and the link stays open.
func TestWorkerHelloRejected(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	testkit.Must(t, s.Register("mine", func() {}, "b", "a"))
	many := make([]string, 1024)
	for i := range many {
		many[i] = fmt.Sprintf("%q", fmt.Sprintf("g%d", i))
	}
	for name, test := range map[string]struct {
		notice string
		code   mpreg.Code
		says   string
		limit  any
	}{
		"of the program": {`{"what":"HELLO","offers":[{"fun":"new"},{"fun":"mine","locs":["a","b","a"]}]}`, mpreg.InvalidRequest, `function "mine" with locs ["a" "b"] is already registered by the node itself; use different locs`, nil},
		"reserved":       {`{"what":"HELLO","offers":[{"fun":"new"},{"fun":"mpreg.peers"}]}`, mpreg.InvalidRequest, `cannot register function "mpreg.peers": name is reserved for built-in functions`, nil},
		"echo":           {`{"what":"HELLO","offers":[{"fun":"new"},{"fun":"echo"}]}`, mpreg.InvalidRequest, `cannot register function "echo"`, nil},
		"control":        {`{"what":"HELLO","funs":["new","a\u0007"]}`, mpreg.InvalidRequest, `contains control characters`, nil},
		"control in loc": {`{"what":"HELLO","offers":[{"fun":"new","locs":["\u0000"]}]}`, mpreg.InvalidRequest, `contains control characters`, nil},
		"no name":        {`{"what":"HELLO","offers":[{"fun":"new"},{}]}`, mpreg.InvalidRequest, `field "server.offers[1].fun" is empty`, nil},
		"nothing":        {`{"what":"HELLO"}`, mpreg.InvalidRequest, `"server.offers" or "server.funs"`, nil},
		"no what":        {`{"funs":["new"]}`, mpreg.InvalidRequest, `field "server.what" must be`, nil},
		"too many":       {`{"what":"HELLO","funs":["new",` + strings.Join(many, ",") + `]}`, mpreg.ResourceExhausted, `more than 1024 entries`, "server.funs_entries"},
		"too many, both": {`{"what":"HELLO","offers":[{"fun":"new"}],"funs":[` + strings.Join(many, ",") + `]}`, mpreg.ResourceExhausted, `registering would result in 1025 functions from this worker; the offers_per_link limit is 1024`, "offers_per_link"},
	} {
		t.Run(name, func(t *testing.T) {
			w := testkit.DialWorker(t, s.URL(), websocket.Dialer{})
			w.Notify(test.notice)
			a := w.Rejection()
			if a.Role != "server-response" || a.U != "h" || a.Error.Code != int(test.code) || !strings.Contains(a.Error.Message, test.says) ||
				a.Error.Details["executed"] != "no" || a.Error.Details["node"] != s.Name() || a.Error.Details["limit"] != test.limit {
				t.Errorf("got %s, want %v with %q and limit %v from this node, not executed", a.Text, test.code, test.says, test.limit)
			}
			if diff := cmp.Diff([]string{"mine[a b]"}, offersOf(s)); diff != "" {
				t.Errorf("offered (-want +got):\n%s", diff)
			}
			w.Alive()
		})
	}
}

// TestWorkerCatalogBound: the functions of workers leave room for those of the
// program in the message in which the node tells others what it offers.
func TestWorkerCatalogBound(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{MaxMessageBytes: 4096})
	w := testkit.DialWorker(t, s.URL(), websocket.Dialer{})
	w.Notify(`{"what":"HELLO","offers":[{"fun":"f","doc":"` + strings.Repeat("x", 2048) + `"}]}`)
	a := w.Rejection()
	if a.Error.Code != int(mpreg.ResourceExhausted) || a.Error.Details["limit"] != "offer_bytes" || a.Error.Details["max"] != 2048.0 || len(s.Functions()) > 0 {
		t.Errorf("got %s", a.Text)
	}
	w.Register(`{"fun":"f","doc":"` + strings.Repeat("x", 2000) + `"}`)
}

// TestWorkerMessageMalformed: a worker that sends garbage gets an error, with
// the message's u if that can be read.
func TestWorkerMessageMalformed(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	w := testkit.DialWorker(t, s.URL(), websocket.Dialer{})
	for _, test := range []struct{ message, role, u, says string }{
		{`{"role":"server","u":"1","server":[]}`, "server-response", "1", "must be an object, not a list"},
		{`{"role":"server","server":{"what":"STATUS"}}`, "server-response", "unknown", `field "u" is missing or empty`},
		{`{"role":"server","u":"` + strings.Repeat("x", 129) + `","server":{"what":"STATUS"}}`, "server-response", "unknown", `more than 128 bytes`},
		{`{"role":"server","u":"1",`, "server-response", "1", "malformed JSON"},
		{`{"role":"internal-answer","answer":1}`, "rpc-response", "unknown", `field "u" is missing or empty`},
		{`{"role":"internal-answer","u":"w1","answer":1,`, "rpc-response", "w1", "malformed JSON"},
		{`{"role":"internal-answer","u":"w1","error":7}`, "rpc-response", "w1", `field "error" must be an object`},
		{`{"role":"internal-rpc","u":"w1"}`, "rpc-response", "w1", `unknown role "internal-rpc": valid roles are "rpc", "cancel", `},
	} {
		w.Send(test.message)
		a := w.Rejection()
		if a.Role != test.role || a.U != test.u || a.Error.Code < 1004 || !strings.Contains(a.Error.Message, test.says) {
			t.Errorf("%s\ngot %s", test.message, a.Text)
		}
	}
	w.Send(`{"role":"internal-answer","u":"w1","answer":1}`) // no call has this u
	w.Alive()
	w.Register(`{"fun":"f"}`)
	w.Send(`{"role":"internal-answer","u":"w1","answer":1}`)
	w.Alive()
	roundTrip(w, nodetest.Connect(t, s.URL()), "f") // its u is w1 all the same
}

// TestWorkerOfAnotherCluster: the worker gets an error, its link is closed, and
// all that it had offered before is gone.
func TestWorkerOfAnotherCluster(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{ClusterID: "blue"})
	for name, notice := range map[string]string{
		"another": `{"what":"HELLO","cluster_id":"red","funs":["f"]}`,
		"none":    `{"what":"HELLO","funs":["f"]}`,
	} {
		t.Run(name, func(t *testing.T) {
			w := testkit.DialWorker(t, s.URL(), websocket.Dialer{})
			w.Exchange(`{"what":"HELLO","cluster_id":"blue","funs":["g"]}`, `{"role":"server-response","u":"h","r":"ADDED","error":null}`)
			w.Notify(notice)
			a := w.Rejection()
			if a.Role != "server-response" || a.Error.Code != int(mpreg.WrongCluster) || !strings.Contains(a.Error.Message, `but this node belongs to cluster "blue"`) {
				t.Errorf("got %s", a.Text)
			}
			_, _, err := w.ReadMessage()
			if !websocket.IsCloseError(err, websocket.ClosePolicyViolation) {
				t.Errorf("then %v", err)
			}
			testkit.Eventually(t, "nothing is offered", func() bool { return len(s.Functions()) == 0 })
		})
	}
}

// TestWorkerNeedsNodeIdentity: if a node authenticates its callers, only those
// with the identity of a node may offer functions that others call.
func TestWorkerNeedsNodeIdentity(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithAuthenticator(func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
		return mpreg.Identity{Name: c.Token, Node: c.Token == "worker"}, nil
	}))
	w := testkit.DialWorker(t, s.URL(), websocket.Dialer{})
	refused := func(code mpreg.Code) {
		t.Helper()
		w.Notify(`{"what":"HELLO","funs":["f"]}`)
		if a := w.Rejection(); a.Role != "server-response" || a.U != "h" || a.Error.Code != int(code) || len(s.Functions()) > 0 {
			t.Errorf("want the code %d, got %s", code, a.Text)
		}
	}
	refused(mpreg.Unauthenticated)
	for _, token := range []string{"ann", "worker"} {
		w.Send(`{"role":"auth","u":"a","token":"` + token + `"}`)
		if got, want := w.Next(), `{"role":"rpc-response","u":"a","r":{},"error":null}`; got != want {
			t.Fatalf("auth: %s", got)
		}
		if token == "ann" {
			refused(mpreg.PermissionDenied)
		}
	}
	w.Register(`{"fun":"f"}`)
	roundTrip(w, nodetest.Connect(t, s.URL(), mpreg.WithToken("ann")), "f")
}

// TestWorkerAndRegister: functions of the program and those of workers are
// separate.
func TestWorkerAndRegister(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	w := testkit.RegisterWorker(t, s.URL(), `{"fun":"f"}`)
	err := s.Register("f", func() {})
	if err == nil || err.Error() != `mpreg: registering "f": already registered by a worker without locs` {
		t.Errorf("got %v", err)
	}
	f, _ := s.Lookup("f")
	if err := s.Register("g", f); err == nil {
		t.Error("a worker's function was registered")
	}
	testkit.Must(t, s.Register("f", func() string { return "the program" }, "here"))
	if !s.Unregister("f") || s.Unregister("f") {
		t.Error("the program has one offer of f to withdraw")
	}
	if diff := cmp.Diff([]string{"f[]"}, offersOf(s)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	roundTrip(w, s.Client(), "f")
}

// TestWorkerHooks: authorizers, interceptors and observers of a node also see
// calls of its workers' functions.
func TestWorkerHooks(t *testing.T) {
	var passed atomic.Int64
	watches := func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			passed.Add(1)
			return next(ctx, inv)
		}
	}
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithInterceptors(watches),
		mpreg.WithAuthorizer(func(ctx context.Context, inv *mpreg.Invocation) error {
			if len(inv.Args) > 1 {
				return errors.New("one argument is enough")
			}
			return nil
		}))
	w := testkit.RegisterWorker(t, s.URL(), `{"fun":"f"}`)
	c := nodetest.Connect(t, s.URL())
	_, err := c.Call(t.Context(), "f", 1, 2)
	if e := nodetest.AsError(t, err); e.Code != mpreg.PermissionDenied || e.Executed != mpreg.ExecutedNo {
		t.Errorf("got %v, want permission_denied and executed no", err)
	}
	roundTrip(w, c, "f") // this is the first call that the worker gets
	if n := passed.Load(); n != 1 {
		t.Errorf("the interceptor saw %d calls, want the one that was allowed", n)
	}
}

// TestWorkerExecutionSurvivesInterceptorError: if an interceptor fails after a function has
// run at its worker, the error says that the function may have run, even if the
// interceptor denies it.
func TestWorkerExecutionSurvivesInterceptorError(t *testing.T) {
	for said, want := range map[mpreg.Executed]mpreg.Executed{
		mpreg.ExecutedNo:    mpreg.ExecutedYes,
		mpreg.ExecutedMaybe: mpreg.ExecutedMaybe,
		mpreg.ExecutedYes:   mpreg.ExecutedYes,
	} {
		s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithInterceptors(func(next mpreg.Invoker) mpreg.Invoker {
			return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
				if _, err := next(ctx, inv); err != nil {
					return mpreg.Value{}, err
				}
				return mpreg.Value{}, &mpreg.Error{Code: mpreg.Unavailable, Message: "the audit log is down", Executed: said}
			}
		}))
		w := testkit.RegisterWorker(t, s.URL(), `{"fun":"f"}`)
		c := nodetest.Connect(t, s.URL())
		result := testkit.Later(func() (mpreg.Value, error) { return c.Call(t.Context(), "f") })
		w.Respond(w.NextCall(), `1`)
		if e := nodetest.AsError(t, testkit.Within(t, "the result", result).Err); e.Code != mpreg.Unavailable || e.Executed != want {
			t.Errorf("it said %q: got %v", said, e)
		}
	}
}

// TestWorkerFindsCallTooLarge: a worker whose library takes only small messages closes its
// connection over a large call. That call says so, and does not cost the cluster the next worker.
// Another call that the worker ran goes to the next worker, as after any loss.
func TestWorkerFindsCallTooLarge(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	first := testkit.RegisterWorker(t, s.URL(), `{"fun":"f","idempotent":true}`)
	c := nodetest.Connect(t, s.URL())
	small := testkit.Later(func() (mpreg.Value, error) { return c.Call(t.Context(), "f", "small") })
	first.NextCall()
	large := testkit.Later(func() (mpreg.Value, error) { return c.Call(t.Context(), "f", strings.Repeat("x", 100_000)) })
	first.NextCall()
	second := testkit.RegisterWorker(t, s.URL(), `{"fun":"f","idempotent":true}`)
	testkit.Must(t, first.WriteMessage(websocket.CloseMessage, websocket.FormatCloseMessage(websocket.CloseMessageTooBig, "")))

	var e *mpreg.Error
	if got := testkit.Within(t, "the large call", large); !errors.As(got.Err, &e) || e.Code != mpreg.ResourceExhausted ||
		e.Executed != mpreg.ExecutedMaybe || e.Details["limit"] != "message_bytes" {
		t.Errorf("the large call: %v", got.Err)
	}
	j := second.NextCall()
	if string(j.Args[0]) != `"small"` {
		t.Errorf("the second worker got %.80s", j.Text)
	}
	second.Respond(j, `1`)
	if got := testkit.Within(t, "the small call", small); got.Err != nil {
		t.Errorf("the small call: %v", got.Err)
	}
}
