package clustertest_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestRollingRestart: three nodes restart one after the other, twice, under load. No caller loses a
// call, and no call runs twice.
func TestRollingRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var runs atomic.Int64
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			return s.Register("work", func() { runs.Add(1); testkit.Pass(20 * time.Millisecond) })
		}))
		s := &service{c: c}
		behind := mpreg.NewClient("ws://service", mpreg.WithDialer(s.dial))
		defer behind.Close()

		ctx, stop := context.WithCancel(t.Context())
		var callers sync.WaitGroup
		var calls atomic.Int64
		load := func(name string, call func() error) {
			for range 3 {
				callers.Go(func() {
					for ctx.Err() == nil {
						calls.Add(1)
						if err := call(); err != nil {
							t.Errorf("%s: %v", name, err)
							return
						}
					}
				})
			}
		}
		for name, client := range map[string]*mpreg.Client{
			"a client with one URL":                  c.ClientOf([]int{0}),
			"a client with three URLs":               c.ClientOf([]int{0, 1, 2}),
			"a client with the address of a service": behind,
		} {
			load(name, func() error { _, err := client.Call(context.Background(), "work"); return err })
		}
		sockets := make(chan *socket, 3)
		for range cap(sockets) {
			sockets <- &socket{dialer: websocket.Dialer{NetDialContext: c.Dial}}
		}
		load("a socket", func() error {
			b := <-sockets
			defer func() { sockets <- b }()
			return b.call("work")
		})

		for i := range 6 {
			testkit.Pass(time.Second)
			gone := time.AfterFunc(time.Second, func() { s.away.Store(int32(i%3 + 1)) })
			testkit.Must(t, c.Node(i%3).Stop())
			testkit.Pass(2 * time.Second)
			c.Node(i % 3).Restart()
			gone.Stop()
			s.away.Store(0)
		}
		stop()
		callers.Wait()
		if runs.Load() != calls.Load() || runs.Load() < 5_000 {
			t.Errorf("%d calls, and the functions ran %d times", calls.Load(), runs.Load())
		}
	})
}

// service is the address of a load balancer. It leads to the first node that the balancer takes for
// ready, and that is late: for a second, a node that has stopped still counts. No other address can be
// reached from outside.
type service struct {
	c    *mpregtest.Cluster
	away atomic.Int32 // the number of the node that is known not to be ready, counted from 1; 0 if none is
}

func (s *service) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if addr != "service:80" {
		return nil, errors.New("no route to the host")
	}
	node := 0
	if s.away.Load() == 1 {
		node = 1
	}
	return s.c.Dial(ctx, network, s.c.Node(node).Name()+":80")
}

// socket is a client that speaks JSON, and knows what docs/protocol/json.md says of a drain: which requests
// were not begun, so that it can send them to the next node.
type socket struct {
	dialer websocket.Dialer
	ws     *websocket.Conn
	node   int
}

func (s *socket) call(function string) error {
	for {
		for s.ws == nil {
			s.node++
			ws, response, err := s.dialer.Dial(fmt.Sprintf("ws://node-%d", s.node%3), nil)
			if response != nil {
				_ = response.Body.Close()
			}
			if err == nil {
				s.ws = ws
			}
		}
		again, err := s.try(function)
		if !again {
			return err
		}
		_ = s.ws.Close()
		s.ws = nil
	}
}

// try sends a request once. again says that it was not begun.
func (s *socket) try(function string) (again bool, err error) {
	request := testkit.Request(fmt.Sprintf(`{"name":"a","fun":%q}`, function))
	if err := s.ws.WriteMessage(websocket.TextMessage, []byte(request)); err != nil {
		return true, err
	}
	_, text, err := s.ws.ReadMessage()
	if closed, ok := errors.AsType[*websocket.CloseError](err); ok {
		return closed.Code == websocket.CloseGoingAway && closed.Text == "drained", err
	}
	var a testkit.Answer
	if err := errors.Join(err, json.Unmarshal(text, &a)); err != nil {
		return false, err
	}
	if a.Error != nil {
		return a.Error.Code == int(mpreg.Unavailable) && a.Error.Details["executed"] == "no", errors.New(a.Text)
	}
	return false, nil
}
