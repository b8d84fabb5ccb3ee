package access

import (
	"errors"
	"net/http"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestStartDuringOutage checks that each kind of caller gets a retryable error until the provider is back.
func TestStartDuringOutage(t *testing.T) {
	t.Parallel()
	fake, _, node := serveWithProvider(t)
	fake.override(discoveryPath, unavailable)
	token := fake.token("first")
	if status := callHTTP(t, node, "static"); status != http.StatusOK {
		t.Errorf("static token: status %d", status)
	}
	if status := callHTTP(t, node, token); status != http.StatusServiceUnavailable {
		t.Errorf("HTTP: status %d", status)
	}

	dialed := testkit.Later(func() (any, error) { return nil, callWebsocket(t.Context(), node, token) })
	socket, _, err := websocket.DefaultDialer.Dial(node.URL(), nil)
	testkit.Must(t, err)
	defer socket.Close()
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
	if status := callHTTP(t, node, token); status != http.StatusOK {
		t.Errorf("after the outage: status %d", status)
	}
}

// TestNodeOwnsRefresh checks that the background refresh runs until the node has stopped.
func TestNodeOwnsRefresh(t *testing.T) {
	fake := newFakeProvider(t, "a")
	f, keys := openPatiently(t, fake)
	fake.intercept(keys.provider)
	node := nodetest.NewServer(t, mpreg.Config{}, f.Options(testkit.Quiet)...)
	stop := nodetest.Run(t, node)
	if status := callHTTP(t, node, fake.token("a")); status != http.StatusOK || !keys.polling.Load() {
		t.Errorf("status %d, refreshing: %v", status, keys.polling.Load())
	}
	testkit.Must(t, stop())
	if keys.polling.Load() {
		t.Error("the refresh outlived the node")
	}
}
