package protocoltest_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// forAnn is an authorizer for which only ann may call functions of the application.
func forAnn(ctx context.Context, call *mpreg.Invocation) error {
	if caller := mpreg.InfoFromContext(ctx).Identity.Name; caller != "ann" && call.Function != "echo" {
		return fmt.Errorf("%s is not for %q", call.Function, caller)
	}
	return nil
}

// TestAccess: what a caller may do depends on its token alone, and not on the protocol or
// on the place where the function runs.
func TestAccess(t *testing.T) {
	opts := []mpreg.ServerOption{mpreg.WithToken("node"), mpreg.WithAuthenticator(byName), mpreg.WithAuthorizer(forAnn)}
	a := nodetest.Serve(t, mpreg.Config{Name: "a"}, opts...)
	b := nodetest.NewServer(t, mpreg.Config{Name: "b", Peers: []string{a.URL()}}, opts...)
	yes := func() string { return "yes" }
	testkit.Must(t, errors.Join(a.Register("directly", yes), b.Register("one hop away", yes)))
	nodetest.Run(t, b)
	nodetest.Acquainted(t, a, b)
	w := registerWithToken(t, a, "worker", `{"fun":"at a worker"}`)
	go func() {
		for {
			_, data, err := w.ReadMessage()
			if err != nil {
				return
			}
			u := testkit.ReadAnswer(t, string(data)).U
			_ = w.WriteMessage(websocket.TextMessage, fmt.Appendf(nil, `{"role":"internal-answer","u":%q,"answer":"yes"}`, u))
		}
	}()

	for _, caller := range []struct {
		what, token string
		code        mpreg.Code // 0: the call succeeds
	}{
		{"no token", "", mpreg.Unauthenticated},
		{"a wrong token", "eve", mpreg.Unauthenticated},
		{"an expired token", "expired", mpreg.Unauthenticated},
		{"a token without the right", "bob", mpreg.PermissionDenied},
		{"a token with the right", "ann", 0},
	} {
		for _, function := range []string{"directly", "one hop away", "at a worker"} {
			t.Run(caller.what+"/"+function, func(t *testing.T) {
				ws := testkit.Dial(t, a.URL(), websocket.Dialer{})
				if caller.token != "" {
					ws.Send(fmt.Sprintf(`{"role":"auth","u":"0","token":%q}`, caller.token))
					ws.Receive()
				}
				ws.Send(testkit.Request(fmt.Sprintf(`{"name":"a","fun":%q}`, function)))
				answer := ws.Receive()
				got := mpreg.Code(0)
				if answer.Error != nil {
					got = mpreg.Code(answer.Error.Code)
				}
				if got != caller.code || got == 0 && string(answer.R["a"]) != `"yes"` || got != 0 && answer.Error.Details["executed"] != "no" {
					t.Errorf("in JSON: want the code %d, got %s", caller.code, answer.Text)
				}

				c := nodetest.Connect(t, a.URL(), mpreg.WithToken(caller.token))
				said, err := mpreg.Call[string](t.Context(), c, function)
				if caller.code == 0 && (err != nil || said != "yes") {
					t.Errorf("in frames: %q, %v", said, err)
				}
				if caller.code != 0 {
					if e := nodetest.AsError(t, err); e.Code != caller.code || e.Executed != mpreg.ExecutedNo {
						t.Errorf("in frames: want the code %d, got %v", caller.code, err)
					}
				}
			})
		}
	}
}

// TestJoining: only the holder of the right token joins as a node.
func TestJoining(t *testing.T) {
	for _, guard := range []struct {
		name   string
		opts   []mpreg.ServerOption
		client mpreg.Code            // what a client without a token gets
		tokens map[string]mpreg.Code // what a node gets that shows this token; 0: it joins
	}{
		{"an authenticator", []mpreg.ServerOption{mpreg.WithAuthenticator(byName)}, mpreg.Unauthenticated, map[string]mpreg.Code{
			"": mpreg.Unauthenticated, "eve": mpreg.Unauthenticated, "worker": mpreg.PermissionDenied, "node": 0,
		}},
		{"a token", []mpreg.ServerOption{mpreg.WithToken("node")}, mpreg.Unauthenticated, map[string]mpreg.Code{
			"": mpreg.Unauthenticated, "eve": mpreg.Unauthenticated, "node": 0,
		}},
		{"neither", nil, 0, map[string]mpreg.Code{"": 0, "eve": 0}},
	} {
		for token, code := range guard.tokens {
			t.Run(guard.name+"/"+token, func(t *testing.T) {
				s := nodetest.Serve(t, mpreg.Config{}, guard.opts...)
				ws := testkit.Dial(t, s.URL(), websocket.Dialer{})
				ws.Send(testkit.Request(`{"name":"a","fun":"echo","args":[1]}`))
				if a := ws.Receive(); (a.Error == nil) != (guard.client == 0) || a.Error != nil && a.Error.Code != int(guard.client) {
					t.Errorf("a client: %s", a.Text)
				}
				p := dialFrames(t, s.URL(), websocket.Dialer{})
				h := nodeHello("A", 1000)
				h.Auth = token
				if code != 0 {
					p.send(helloFrame(t, h))
					p.rejected(0, code)
					p.closed(websocket.ClosePolicyViolation)
					return
				}
				p.join(h)
				testkit.Eventually(t, "it is a member", func() bool { return nodetest.StateAt(s, "A") == mpreg.MemberAlive })
			})
		}
	}
}

// TestWorkerWithoutToken: a worker that has not shown the token of its node registers nothing.
// Once it has, it can also speak for the callers of its functions.
func TestWorkerWithoutToken(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithToken("node"))
	w := testkit.DialWorker(t, s.URL(), websocket.Dialer{})
	w.Send(`{"role":"server","u":"h","server":{"what":"HELLO","offers":[{"fun":"f"}]}}`)
	if a := w.Rejection(); a.Error.Code != int(mpreg.Unauthenticated) {
		t.Errorf("got %s, want unauthenticated", a.Text)
	}
	w.Send(`{"role":"auth","u":"2","token":"node"}`)
	w.Receive()
	w.Register(`{"fun":"f"}`)
	result := testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), s.Client(), "f") })
	j := w.NextCall()
	request := `{"role":"rpc","u":"1","on_behalf_of":"` + j.U + `","cmds":[{"name":"a","fun":"echo","args":[1]}]}`
	if got := w.Results(request); got != `{"a":1}` {
		t.Errorf("with the token: %s", got)
	}
	w.Respond(j, `"done"`)
	if got := testkit.Within(t, "the result", result); got.Value != "done" || got.Err != nil {
		t.Errorf("got %v, want %q", got, "done")
	}
}
