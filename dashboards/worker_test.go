package dashboards_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg/internal/testkit"
)

// workerVariable makes the test binary a worker.
const workerVariable = "DASHBOARDS_TEST_WORKER"

// supervise starts two workers on the first node.
func (c *cluster) supervise(t *testing.T) {
	t.Helper()
	program, err := os.Executable()
	testkit.Must(t, err)
	testkit.Must(t, c.nodes[0].Supervise(2, func() *exec.Cmd {
		cmd := exec.CommandContext(context.WithoutCancel(t.Context()), program) // the node ends it
		cmd.Env = append(os.Environ(), workerVariable+"=1")
		return cmd
	}))
}

// work registers a function that nobody calls, and returns when the node closes the connection.
func work() error {
	dialer := websocket.Dialer{Subprotocols: []string{"mpreg", "mpreg.token." + os.Getenv("MPREG_TOKEN")}}
	conn, response, err := dialer.Dial(os.Getenv("MPREG_URL"), nil)
	if err != nil {
		return fmt.Errorf("connect: %w", err)
	}
	defer response.Body.Close()
	defer conn.Close()
	const hello = `{"role":"server","u":"1","server":{"what":"HELLO","offers":[{"fun":"idle"}]}}`
	if err := conn.WriteMessage(websocket.TextMessage, []byte(hello)); err != nil {
		return fmt.Errorf("register: %w", err)
	}
	for err == nil { // reading answers the node's pings
		_, _, err = conn.ReadMessage()
	}
	return nil
}
