package protocoltest_test

import (
	"context"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// inputRequest returns request 7, whose only argument is an input stream. more are further fields, each with its comma.
func inputRequest(fun, more string) string {
	return `{"role":"rpc","u":"7","refs":"strict",` + more + `"cmds":[{"name":"a","fun":"` + fun + `","args":[null],"input":0}]}`
}

func inputMessage(u, item string) string {
	return `{"role":"input","u":"` + u + `","item":` + item + `}`
}

func inputEnd(u string, items int) string {
	return fmt.Sprintf(`{"role":"input-end","u":%q,"items":%d}`, u, items)
}

func pullMessage(u string, credit int) string {
	return fmt.Sprintf(`{"role":"pull","u":%q,"bytes":%d}`, u, credit)
}

// finalResponse returns the next message that is not a pull.
func finalResponse(s *testkit.Socket) testkit.Answer {
	s.T.Helper()
	a := s.Receive()
	for a.Role == "pull" {
		a = s.Receive()
	}
	return a
}

// wantExecutedError checks the response to a call that failed after its function had read.
func wantExecutedError(t testing.TB, a testkit.Answer, code mpreg.Code, says string) {
	t.Helper()
	if e := a.Error; a.U != "7" || e == nil || e.Code != int(code) || e.Details["executed"] != "yes" || !strings.Contains(e.Message, says) {
		t.Errorf("got %s, want %v, executed, with %q", a.Text, code, says)
	}
}

// A jsonUploader is a JSON caller of an inputNode.
type jsonUploader struct {
	cborPeer
	node *inputNode
}

func (n *inputNode) dialJSON(t *testing.T, subprotocol string) jsonUploader {
	dialer := websocket.Dialer{NetDialContext: n.network.Dial, Subprotocols: []string{subprotocol}}
	return jsonUploader{cborPeer{testkit.DialWorker(t, "ws://node", dialer)}, n}
}

// call starts the function, which does not read yet.
func (u jsonUploader) call(more string) {
	u.T.Helper()
	u.Send(inputRequest("read", more))
	testkit.Within(u.T, "the function starts", u.node.started)
}

// open starts the function and waits for its first credit.
func (u jsonUploader) open(more string) {
	u.T.Helper()
	u.call(more)
	u.node.resume <- struct{}{}
	u.expect(pullMessage("7", firstInputWindow))
}

// finish lets the function read on, and returns what it read and the response.
func (u jsonUploader) finish() (testkit.Outcome[[]string], testkit.Answer) {
	u.T.Helper()
	u.node.resume <- struct{}{}
	return testkit.Within(u.T, "the function returns", u.node.read), finalResponse(u.Socket)
}

// wantFailure is like [inputNode.wantFailure]. It also checks that the request has only one response.
func (u jsonUploader) wantFailure(items int, code mpreg.Code, says string) {
	u.T.Helper()
	read, a := u.finish()
	if read.Err == nil || len(read.Value) != items {
		u.T.Errorf("the function read %d items and then %v, want an error after %d", len(read.Value), read.Err, items)
	}
	wantExecutedError(u.T, a, code, says)
	u.Alive()
}

func TestJSONInputReceived(t *testing.T) {
	for _, options := range []string{"", `"return":["a"],"return_intermediate_results":true,"include_execution_summary":true,`} {
		onInputNode(t, func(t *testing.T, n *inputNode) {
			pooled, large := strings.Repeat("p", 5000), strings.Repeat("x", 150_000) // the last is above the window
			u := n.dialJSON(t, "mpreg.cbor")
			u.open(options)
			u.Send(inputMessage("7", `"`+pooled+`"`))
			u.send(inputMessage("7", "null"), "/item", "6162")
			u.Send(inputMessage("7", `"`+large+`"`))
			u.Send(inputEnd("7", 3))
			u.Send(inputMessage("7", `"late"`))
			if read, a := u.finish(); string(a.R["a"]) != "3" || read.Err != nil || !slices.Equal(read.Value, []string{pooled, "b", large}) {
				t.Errorf("the function read %.20q, %v; the caller got %s", read.Value, read.Err, a.Text)
			}
		})
	}
}

// TestBadJSONInput sends one good item and then a message that a correct caller never sends.
func TestBadJSONInput(t *testing.T) {
	oversized := strings.Repeat("x", inputLimit)
	attached := func(item string) string { return string(attach(inputMessage("7", "null"), "/item", item)) }
	for _, row := range []struct {
		name, subprotocol, message string
		code                       mpreg.Code
		says                       string
	}{
		{"too few items", "mpreg", inputEnd("7", 2), mpreg.InvalidRequest, "reported 2 items, received 1"},
		{"too many items", "mpreg", inputEnd("7", 0), mpreg.InvalidRequest, "reported 0 items, received 1"},
		{"no count", "mpreg", `{"role":"input-end","u":"7"}`, mpreg.InvalidRequest, `field "items"`},
		{"no item", "mpreg", `{"role":"input","u":"7"}`, mpreg.InvalidRequest, `field "item" is missing`},
		{"truncated item", "mpreg", `{"role":"input","u":"7","item":"b`, mpreg.InvalidRequest, "malformed JSON"},
		{"invalid UTF-8", "mpreg", inputMessage("7", "\"\xff\""), mpreg.InvalidRequest, "invalid UTF-8"},
		{"wrong type", "mpreg", inputMessage("7", "5"), mpreg.InvalidArgument, "invalid item 1"},
		{"oversized item", "mpreg", inputMessage("7", `"`+oversized+`"`), mpreg.ResourceExhausted, "262144"},
		{"oversized item before its ID", "mpreg", `{"item":"` + oversized + `","role":"input","u":"7"}`, mpreg.ResourceExhausted, "262144"},
		{"oversized attachment", "mpreg.cbor", attached("7a00040000" + hex.EncodeToString([]byte(oversized))), mpreg.ResourceExhausted, "262144"},
		{"truncated attachment", "mpreg.cbor", attached("6261"), mpreg.InvalidRequest, "malformed attachments"},
		{"attachment without the subprotocol", "mpreg", attached("6162"), mpreg.InvalidRequest, "subprotocol"},
	} {
		t.Run(row.name, func(t *testing.T) {
			onInputNode(t, func(t *testing.T, n *inputNode) {
				u := n.dialJSON(t, row.subprotocol)
				u.open("")
				u.Send(inputMessage("7", `"a"`))
				testkit.Must(t, u.WriteMessage(websocket.BinaryMessage, []byte(row.message)))
				u.Send(inputEnd("7", 2))
				u.wantFailure(1, row.code, row.says)
			})
		})
	}
}

func TestJSONInputWindowOverrun(t *testing.T) {
	const fit = firstInputWindow / 1024
	onInputNode(t, func(t *testing.T, n *inputNode) {
		u := n.dialJSON(t, "mpreg")
		u.open("")
		padding := 1024 - 64 - len(inputMessage("7", `""`)) // so that an item costs 1 KiB
		for range fit + 1 {
			u.Send(inputMessage("7", `"`+strings.Repeat("x", padding)+`"`))
		}
		u.Send(inputEnd("7", fit+1))
		u.Alive() // the node has handled all of them, while the function read at most one
		u.wantFailure(fit, mpreg.InvalidRequest, "flow control window")
	})
}

func TestJSONInputBeforePull(t *testing.T) {
	onInputNode(t, func(t *testing.T, n *inputNode) {
		u := n.dialJSON(t, "mpreg")
		u.call("")
		u.Send(inputMessage("7", `"a"`))
		u.Alive() // which also shows that the node sends no pull until the function reads
		u.wantFailure(0, mpreg.InvalidRequest, "flow control window")
	})
}

func TestLargeJSONInputIsMetered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := serveInputNode(t, mpreg.Config{MaxInFlightBytes: 128 << 10}).dialJSON(t, "mpreg")
		u.open("")
		u.Send(inputMessage("7", `"`+strings.Repeat("x", 250_000)+`"`))
		u.Send(inputEnd("7", 1))
		u.wantFailure(0, mpreg.ResourceExhausted, "retry later")
	})
}

func TestJSONInputInterrupted(t *testing.T) {
	for _, row := range []struct {
		name, options, message string
		code                   mpreg.Code
	}{
		{"cancel", "", `{"role":"cancel","u":"7"}`, mpreg.Canceled},
		{"deadline", `"timeout_ms":3000,`, inputMessage("7", `"a"`), mpreg.DeadlineExceeded},
	} {
		t.Run(row.name, func(t *testing.T) {
			onInputNode(t, func(t *testing.T, n *inputNode) {
				u := n.dialJSON(t, "mpreg")
				u.open(row.options)
				u.Send(row.message)
				wantExecutedError(t, finalResponse(u.Socket), row.code, "")
				if read := testkit.Within(t, "the function returns", n.read); read.Err == nil {
					t.Error("the function saw a clean end")
				}
				u.Alive() // no pull follows the response
			})
		})
	}
}

func TestJSONInputOutlivesOnlyRenewedTokens(t *testing.T) {
	const lifetime = time.Minute
	authenticate := mpreg.WithAuthenticator(func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
		return mpreg.Identity{Name: c.Token, Expires: time.Now().Add(lifetime)}, nil
	})
	for name, renew := range map[string]bool{"renewed": true, "expired": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := mpreg.Config{PingInterval: -1, DrainTimeout: time.Second, HandshakeTimeout: time.Hour}
				u := serveInputNode(t, cfg, authenticate).dialJSON(t, "mpreg")
				logIn := func() { u.Results(`{"role":"auth","u":"0","token":"ann"}`) }
				logIn()
				u.open("")
				u.Send(inputMessage("7", `"a"`))
				testkit.Pass(lifetime / 2)
				if renew {
					logIn()
				}
				testkit.Pass(lifetime/2 + 2*cfg.DrainTimeout)
				u.Send(inputEnd("7", 1))
				read, a := u.finish()
				if complete := read.Err == nil; complete != renew || (a.Error == nil) != renew {
					t.Errorf("the function got %v, and the caller %s", read.Err, a.Text)
				}
				if !renew {
					wantExecutedError(t, a, mpreg.Unauthenticated, "expired")
				}
			})
		})
	}
}

// The messages of a finished or unknown request get no response. They cross it whenever a function returns early.
func TestStrayInputMessages(t *testing.T) {
	onInputNode(t, func(t *testing.T, n *inputNode) {
		u := n.dialJSON(t, "mpreg")
		for _, message := range []string{
			inputMessage("7", "1"), inputMessage("7", `"`+strings.Repeat("x", inputLimit)+`"`), inputEnd("7", 1), pullMessage("7", 1),
		} {
			u.Send(message)
			u.Alive()
		}
		u.Send(`{"role":"input","item":1}`)
		if a := u.Rejection(); a.U != "unknown" || a.Error.Code != int(mpreg.InvalidRequest) {
			t.Errorf("an item without an ID: %s", a.Text)
		}
	})
}

func TestInputRequestRejected(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	ws := testkit.Dial(t, s.URL(), websocket.Dialer{})
	for _, option := range []string{`"optional":{}`, `"at_each":["a"]`} {
		ws.Send(strings.Replace(inputRequest("echo", ""), `"input"`, option+`,"input"`, 1))
		if a := ws.Receive(); a.Error == nil || a.Error.Code != int(mpreg.InvalidRequest) || a.Error.Details["executed"] != "no" {
			t.Errorf("with %s: %s", option, a.Text)
		}
	}
	w := httptest.NewRecorder()
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://localhost/run", strings.NewReader(inputRequest("echo", "")))
	r.Header.Set("Content-Type", "application/json")
	s.HTTP().ServeHTTP(w, r)
	if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "WebSocket") {
		t.Errorf("over HTTP: %d %s", w.Code, w.Body)
	}
}
