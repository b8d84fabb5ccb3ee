package clustertest_test

import (
	"context"
	"encoding/json"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// fragileWorkers provide f(ms, fatal), which takes that long and then returns ms or crashes its worker.
// Any other function, such as outer(ms, fatal, next, ...), passes its other arguments to a nested call of next.
type fragileWorkers struct {
	*mpregtest.Cluster
	t       *testing.T
	crashes atomic.Int64
	restart time.Duration // after which a crashed worker is back; 0 for never
}

// newFragileWorkers returns a cluster whose node i has perNode[i] workers.
func newFragileWorkers(t *testing.T, offer string, perNode ...int) *fragileWorkers {
	t.Helper()
	f := &fragileWorkers{Cluster: mpregtest.NewCluster(t, len(perNode)), t: t}
	for node, n := range perNode {
		for range n {
			f.start(node, offer)
		}
	}
	synctest.Wait()
	f.WaitConverged()
	return f
}

func (f *fragileWorkers) start(node int, offer string) testkit.Worker {
	socket := testkit.DialWorker(f.t, f.Node(node).URL(), websocket.Dialer{NetDialContext: f.Dial})
	socket.Notify(`{"what":"HELLO","offers":[` + offer + `]}`) // a waiting call may overtake the response
	testkit.Must(f.t, socket.SetReadDeadline(time.Time{}))
	w := &fragileWorker{socket: socket}
	w.alive, w.end = context.WithCancel(f.t.Context())
	w.crashed = func() {
		f.crashes.Add(1)
		if f.restart > 0 {
			time.AfterFunc(f.restart, func() { f.start(node, offer) })
		}
	}
	w.running.Go(w.serve)
	f.t.Cleanup(func() {
		w.end()
		_ = socket.Close()
		w.running.Wait()
	})
	return socket
}

type fragileWorker struct {
	socket  testkit.Worker
	alive   context.Context
	end     context.CancelFunc
	crashed func()
	running sync.WaitGroup
	writing sync.Mutex
}

func (w *fragileWorker) serve() {
	for {
		var m struct {
			Role, U, Command string
			Args             []any
			R                any
			Error            json.RawMessage
		}
		if _, data, err := w.socket.ReadMessage(); err != nil || json.Unmarshal(data, &m) != nil {
			return
		}
		switch {
		case m.Role == "internal-rpc" && m.Command == "f":
			w.running.Go(func() { w.run(m.U, m.Args[0].(float64), m.Args[1].(bool)) })
		case m.Role == "internal-rpc":
			nested := map[string]any{"name": "nested", "fun": m.Args[2], "args": append(m.Args[:2], m.Args[3:]...)}
			w.send(map[string]any{"role": "rpc", "u": m.U, "on_behalf_of": m.U, "cmds": []any{nested}})
		case m.Role == "rpc-response":
			results, _ := m.R.(map[string]any)
			w.send(map[string]any{"role": "internal-answer", "u": m.U, "answer": results["nested"], "error": m.Error})
		}
	}
}

func (w *fragileWorker) run(u string, ms float64, fatal bool) {
	select {
	case <-time.After(time.Duration(ms) * time.Millisecond):
	case <-w.alive.Done():
		return
	}
	if !fatal {
		w.send(map[string]any{"role": "internal-answer", "u": u, "answer": ms})
		return
	}
	w.writing.Lock()
	defer w.writing.Unlock()
	if w.alive.Err() == nil {
		w.crashed()
		w.end()
		_ = w.socket.Close()
	}
}

func (w *fragileWorker) send(message map[string]any) {
	w.writing.Lock()
	defer w.writing.Unlock()
	_ = w.socket.WriteJSON(message)
}
