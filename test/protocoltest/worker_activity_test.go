package protocoltest_test

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// disconnectLog receives the log's lines about disconnected workers.
type disconnectLog chan string

func (l disconnectLog) Write(line []byte) (int, error) {
	if strings.Contains(string(line), `msg="worker disconnected"`) {
		l <- string(line)
	}
	return len(line), nil
}

// TestWorkerLossReason: the activity and the log tell a worker that crashed from one that stopped.
func TestWorkerLossReason(t *testing.T) {
	log := make(disconnectLog, 2)
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithLogger(slog.New(slog.NewTextHandler(log, nil))))
	other := nodetest.Serve(t, mpreg.Config{Peers: []string{s.URL()}})
	lost := func(on *mpreg.Server, reason string) {
		t.Helper()
		testkit.Eventually(t, "the shard is "+reason, func() bool {
			return slices.ContainsFunc(on.Activity(), func(a mpreg.Activity) bool { return a.Lost == reason })
		})
	}
	register := func() testkit.Worker {
		w := testkit.RegisterWorker(t, s.URL(), `{"fun":"search","locs":["shard=6"]}`)
		testkit.Eventually(t, "the shard is announced", func() bool {
			return slices.ContainsFunc(other.Members(), func(m mpreg.Member) bool { return len(m.Functions) > 0 })
		})
		return w
	}
	testkit.Must(t, register().Conn.Close())
	lost(other, "unregistered")
	lost(s, "disconnected")
	if line := testkit.Within(t, "the log", log); !strings.Contains(line, " lost: ") {
		t.Errorf("no cause in %s", line)
	}
	testkit.Must(t, register().WriteMessage(websocket.CloseMessage, websocket.FormatCloseMessage(websocket.CloseNormalClosure, "")))
	lost(s, "unregistered")
}

// TestRejectedCallsDidNotRun: they are the caller's errors, and say nothing about the node or its latency.
func TestRejectedCallsDidNotRun(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	testkit.Must(t, s.Register("pay", func(int) {}))
	if _, err := s.Client().Call(t.Context(), "pay", 1, 2); !errors.Is(err, mpreg.InvalidArgument) {
		t.Fatal(err)
	}
	if list := s.Activity(); len(list) != 1 || list[0].Rejected != 1 || list[0].Failed != 0 || len(list[0].Took) != 0 {
		t.Errorf("got %+v, want one rejected call, without a failure or a duration", list)
	}
}
