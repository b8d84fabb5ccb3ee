package memorytest_test

import (
	"context"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
)

// newNode returns a node whose functions use no memory besides their arguments and results.
func newNode(limit int, opts ...mpreg.ServerOption) (*mpreg.Server, error) {
	cfg := mpreg.Config{MaxInFlightBytes: int64(limit), WriteTimeout: time.Hour, HandshakeTimeout: time.Hour, PingInterval: -1}
	s, err := mpreg.NewServer(cfg, append(opts, mpreg.WithLogger(slog.New(slog.DiscardHandler)))...)
	if err != nil {
		return nil, err
	}
	s.MustRegister("hold", func(ctx context.Context, _ mpreg.Value) { <-ctx.Done() })
	s.MustRegister("export", func(size int) string { return strings.Repeat("x", size) })
	return s, nil
}

// A scenario overloads a node with calls of one size.
type scenario struct {
	name        string
	calls       int
	size        int  // of each argument or result
	connections int  // over which the calls are spread; HTTP has one per call
	download    bool // the results are large, not the arguments
	warm        bool // the node has seen such a result before
	stallUpload bool // each connection stops sending just before the end of its first call
}

// scenarios returns ways to load a node with ten times its limit.
func scenarios(limit int) []scenario {
	const calls, small = 40, 60 << 10
	size := 10 * limit / calls
	return []scenario{
		{name: "uploads of one client", calls: calls, size: size, connections: 1},
		{name: "uploads of many clients", calls: calls, size: size, connections: calls},
		{name: "stalled uploads", calls: calls, size: size, connections: calls, stallUpload: true},
		{name: "unread first results", calls: calls, size: size, connections: 1, download: true},
		{name: "unread results of one client", calls: calls, size: size, connections: 1, download: true, warm: true},
		{name: "unread results of many clients", calls: calls, size: size, connections: calls, download: true, warm: true},
		{name: "unread small results", calls: 10 * limit / small, size: small, connections: 8, download: true},
	}
}

// start connects the callers and returns a function that makes all calls. They end with ctx.
func (s scenario) start(ctx context.Context, n *network, connect transport) (callAll func(), err error) {
	function, argument := "hold", []byte(`"`+strings.Repeat("x", s.size)+`"`)
	if s.download {
		function, argument = "export", []byte(strconv.Itoa(s.size))
	}
	if s.warm {
		c := mpreg.NewClient(n.url, mpreg.WithDialer(n.dial))
		defer c.Close()
		if _, err := c.Call(ctx, function, s.size); err != nil {
			return nil, err
		}
	}
	callers := make([]caller, s.connections)
	for i := range callers {
		if callers[i], err = connect(ctx, n); err != nil {
			return nil, err
		}
	}
	return func() {
		n.stallReads.Store(s.download)
		if s.stallUpload {
			n.writeLimit.Store(int64(s.size - 1000))
		}
		for i := range s.calls {
			n.callers.Go(func() { callers[i%len(callers)](i, function, argument) })
		}
	}, nil
}
