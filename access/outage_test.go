package access

import (
	"errors"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// TestStartDuringOutage checks that each kind of caller gets a retryable error until the provider is back.
func TestStartDuringOutage(t *testing.T) {
	synctest.Test(t, testStartDuringOutage)
}

func testStartDuringOutage(t *testing.T) {
	fake := newFakeProvider(t, "first")
	fake.override(discoveryPath, unavailable)
	node := serveWithProvider(t, fake)
	token := fake.token("first")
	if status := node.callHTTP("static"); status != http.StatusOK {
		t.Errorf("static token: status %d", status)
	}
	if status := node.callHTTP(token); status != http.StatusServiceUnavailable {
		t.Errorf("HTTP: status %d", status)
	}

	dialed := testkit.Later(func() (any, error) { return nil, node.callWebsocket(token) })
	socket := testkit.Dial(t, node.URL(), websocket.Dialer{NetDialContext: node.network.Dial})
	testkit.Must(t, socket.WriteJSON(map[string]string{"role": "auth", "u": "1", "token": token}))
	var response struct{ Error struct{ Code int } }
	testkit.Must(t, socket.ReadJSON(&response))
	if response.Error.Code != int(mpreg.Unavailable) {
		t.Errorf("auth message: %+v", response)
	}
	if outcome := testkit.Within(t, "the Go client's call", dialed); !errors.Is(outcome.Err, mpreg.Unavailable) {
		t.Errorf("Go client: %v", outcome.Err)
	}

	fake.override(discoveryPath, nil)
	if status := node.callHTTP(token); status != http.StatusOK {
		t.Errorf("after the outage: status %d", status)
	}
}

// TestNodeOwnsRefresh checks that the background refresh runs until the node has stopped.
func TestNodeOwnsRefresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake := newFakeProvider(t, "a")
		node := serveWithProvider(t, fake)
		keys := node.file.source.Latest(testkit.Quiet).jwt.remote()
		if status := node.callHTTP(fake.token("a")); status != http.StatusOK || !keys.polling.Load() {
			t.Errorf("status %d, refreshing: %v", status, keys.polling.Load())
		}
		testkit.Must(t, node.stop())
		if keys.polling.Load() {
			t.Error("the refresh outlived the node")
		}
	})
}
