package conformance_test

import (
	"context"
	"encoding/json"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg/internal/testkit"
)

func connectWebsocket(t *testing.T, e endpoint) sendFunc {
	s := dialSocket(t, e, func(message) {})
	return func(ctx context.Context, r request) response { return s.send(ctx, r, "") }
}

// A socket speaks the JSON protocol without any code of mpreg. It is safe for concurrent use.
type socket struct {
	conn    *websocket.Conn
	closed  chan struct{}
	lastID  atomic.Int64
	pending sync.Map // request ID -> chan message
	uploads sync.Map // request ID -> *upload
	writing sync.Mutex

	countsBytes bool // its streams have credit in bytes as well as in items
}

// A message has the fields of all messages of the protocol. Role and U come first, because the node
// finds the ID of an oversized message only near its start.
type message struct {
	Role string `json:"role"`
	U    string `json:"u"`

	Token  string `json:"token,omitempty"`
	Server any    `json:"server,omitempty"`

	// Requests, and calls to a worker.
	Refs        string            `json:"refs,omitempty"`
	Cmds        []command         `json:"cmds,omitempty"`
	OnBehalfOf  string            `json:"on_behalf_of,omitempty"`
	TimeoutMS   float64           `json:"timeout_ms,omitempty"`
	Headers     map[string]string `json:"headers,omitempty"`
	Hedge       bool              `json:"hedge,omitempty"`
	HedgeMS     int64             `json:"hedge_ms,omitempty"`
	Stream      bool              `json:"stream,omitempty"`
	Window      int               `json:"window,omitempty"`
	WindowBytes int               `json:"window_bytes,omitempty"`

	// Calls to a worker.
	Command string                     `json:"command,omitempty"`
	Args    []json.RawMessage          `json:"args,omitempty"`
	Input   *int                       `json:"input,omitempty"`
	Kwargs  map[string]json.RawMessage `json:"kwargs,omitempty"`
	Locs    []string                   `json:"locs,omitempty"`
	Shard   string                     `json:"shard,omitempty"`
	Caller  struct{ Name string }      `json:"caller,omitzero"`
	Sender  string                     `json:"sender,omitempty"`

	// Responses and streams.
	R        json.RawMessage     `json:"r,omitempty"`
	LeftOut  []leftOut           `json:"left_out,omitempty"`
	Shards   map[string][]string `json:"shards,omitempty"`
	Answer   json.RawMessage     `json:"answer,omitempty"`
	Err      *failure            `json:"error,omitempty"`
	Executed string              `json:"executed,omitempty"`
	Item     json.RawMessage     `json:"item,omitempty"`
	Items    *int                `json:"items,omitempty"`
	N        int                 `json:"n,omitempty"`
	Bytes    int                 `json:"bytes,omitempty"`

	size int // of a received message
}

// The unacknowledged items and bytes that a socket accepts.
const (
	window      = 16
	windowBytes = 8 * itemBytes
)

// dialSocket connects and authenticates. Messages that belong to no request go to handle, which
// must not block.
func dialSocket(t *testing.T, e endpoint, handle func(message)) *socket {
	dialer := websocket.Dialer{TLSClientConfig: e.tls}
	conn, _, err := dialer.DialContext(t.Context(), e.urls[0], nil)
	testkit.Must(t, err)
	// The bare profile counts only items, as the simplest clients and workers do.
	s := &socket{conn: conn, closed: make(chan struct{}), countsBytes: e.tls != nil}
	go s.read(handle)
	t.Cleanup(s.close)
	if e.token != "" { // if the node rejects it, requests fail
		_, err = s.roundTrip(t.Context(), message{Role: "auth", Token: e.token}, request{})
		testkit.Must(t, err)
	}
	return s
}

func (s *socket) close() {
	_ = s.conn.Close()
	<-s.closed
}

func (s *socket) read(handle func(message)) {
	defer close(s.closed)
	for {
		_, data, err := s.conn.ReadMessage()
		m := message{size: len(data)}
		if err != nil || json.Unmarshal(data, &m) != nil {
			return
		}
		if u, ok := s.uploads.Load(m.U); ok && m.Role == "pull" {
			u.(*upload).grant(m.Bytes)
		} else if inbox, ok := s.pending.Load(m.U); ok {
			inbox.(chan message) <- m
		} else {
			handle(m)
		}
	}
}

// write returns the size of the message. It ignores errors, because the read loop notices a broken connection too.
func (s *socket) write(m message) (size int) {
	data := encode(m)
	s.writing.Lock()
	defer s.writing.Unlock()
	_ = s.conn.WriteMessage(websocket.TextMessage, data)
	return len(data)
}

// send sends r, on behalf of a worker's call if onBehalfOf is not empty.
func (s *socket) send(ctx context.Context, r request, onBehalfOf string) response {
	m := message{
		Role: "rpc", Refs: "strict", Cmds: r.commands, OnBehalfOf: onBehalfOf,
		TimeoutMS: float64(r.timeout.Milliseconds()), Headers: r.headers,
		Hedge: r.hedge > 0, HedgeMS: r.hedge.Milliseconds(),
	}
	if r.input != nil {
		cmd := r.commands[0]
		cmd.Input = new(len(cmd.Args))
		cmd.Args = append(slices.Clip(cmd.Args), encode(nil))
		m.Cmds = []command{cmd}
	}
	if r.key != "" {
		m.Cmds = slices.Clone(m.Cmds)
		m.Cmds[0].Key = r.key
	}
	if r.onItem != nil {
		m.Stream, m.Window = true, window
		if s.countsBytes {
			m.WindowBytes = windowBytes
		}
	}
	m, err := s.roundTrip(ctx, m, r)
	switch {
	case err != nil:
		return disconnected(ctx, err)
	case m.Err != nil:
		return response{Err: m.Err}
	}
	resp := parseResults(m.R)
	resp.LeftOut, resp.Shards = m.LeftOut, m.Shards
	return resp
}

// roundTrip sends m under a new ID and returns the response. It serves the streams of r meanwhile.
func (s *socket) roundTrip(ctx context.Context, m message, r request) (message, error) {
	id := "request-" + strconv.FormatInt(s.lastID.Add(1), 10)
	inbox := make(chan message, window+1)
	s.pending.Store(id, inbox)
	defer s.pending.Delete(id)
	if r.input != nil {
		u := &upload{pulled: make(chan struct{}, 1)}
		s.uploads.Store(id, u)
		defer s.uploads.Delete(id)
		sending, stop := context.WithCancel(ctx)
		defer stop()
		go u.send(sending, s, id, r.input) // ends with the producer
	}
	m.U = id
	s.write(m)
	defer context.AfterFunc(ctx, func() { s.write(message{Role: "cancel", U: id}) })()
	for {
		select {
		case m = <-inbox:
		case <-s.closed:
			if len(inbox) == 0 {
				return message{}, net.ErrClosed
			}
			m = <-inbox
		}
		if m.Role != "rpc-item" {
			return m, nil
		}
		r.onItem(m.Item)
		ack := message{Role: "ack", U: id, N: 1}
		if s.countsBytes {
			ack.Bytes = m.size
		}
		s.write(ack)
	}
}
