package main

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
)

// limitedWorker provides the limited function by docs/protocol/workers.md. Like the Python and JavaScript workers,
// it responds to canceled calls.
type limitedWorker struct {
	conn    *websocket.Conn
	running sync.WaitGroup // the read loop and the calls
	writing sync.Mutex     // gorilla allows one writer at a time

	mu      sync.Mutex
	cancels map[string]context.CancelFunc // of the running calls, by ID
}

// nodeMessage has the fields that the worker needs of any message from its node.
type nodeMessage struct {
	Role   string          `json:"role"`
	U      string          `json:"u"`
	Args   []time.Duration `json:"args"`
	Result any             `json:"r"`
	Error  any             `json:"error"`
}

// startLimitedWorker registers a worker with the first server, and returns that server's address.
func startLimitedWorker(ctx context.Context, before []string) (string, io.Closer, error) {
	conn, handshake, err := websocket.DefaultDialer.DialContext(ctx, before[0], nil)
	if err != nil {
		return "", nil, err
	}
	_ = handshake.Body.Close() // gorilla has read the body already
	w := &limitedWorker{conn: conn, cancels: make(map[string]context.CancelFunc)}
	if err := w.register(); err != nil {
		return "", nil, closedBecause(err, w)
	}
	w.running.Go(func() { w.read(ctx) })
	return before[0], w, nil
}

func (w *limitedWorker) register() error {
	offer := map[string]any{"fun": limitedFunction, "max_concurrent": limitedSlots}
	hello := map[string]any{"what": "HELLO", "answers_canceled": true, "offers": []any{offer}}
	if err := w.conn.WriteJSON(map[string]any{"role": "server", "u": "hello", "server": hello}); err != nil {
		return err
	}
	var response nodeMessage
	if err := w.conn.ReadJSON(&response); err != nil {
		return err
	}
	if response.Result != "ADDED" {
		return fmt.Errorf("registering the worker: %v", response.Error)
	}
	return nil
}

// read handles messages until the connection fails. The callers then report that the function is gone.
func (w *limitedWorker) read(ctx context.Context) {
	defer w.conn.Close()
	for {
		var m nodeMessage
		if w.conn.ReadJSON(&m) != nil {
			return
		}
		switch m.Role {
		case "internal-rpc":
			w.start(ctx, m)
		case "cancel":
			w.end(m.U)
		}
	}
}

func (w *limitedWorker) start(ctx context.Context, call nodeMessage) {
	ctx, cancel := context.WithCancel(ctx)
	w.mu.Lock()
	w.cancels[call.U] = cancel
	w.mu.Unlock()
	w.running.Go(func() {
		defer w.end(call.U)
		response := map[string]any{"role": "internal-answer", "u": call.U}
		if err := pause(ctx, call.Args[0]); err != nil {
			response["error"] = map[string]any{"code": int(mpreg.Canceled), "message": err.Error()}
		}
		w.writing.Lock()
		defer w.writing.Unlock()
		_ = w.conn.WriteJSON(response) // read notices a broken connection
	})
}

// end cancels a call's context, unless the call has ended.
func (w *limitedWorker) end(id string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if cancel, ok := w.cancels[id]; ok {
		delete(w.cancels, id)
		cancel()
	}
}

// Close disconnects the worker and waits for its calls.
func (w *limitedWorker) Close() error {
	_ = w.conn.Close() // read may have closed it
	w.running.Wait()
	return nil
}
