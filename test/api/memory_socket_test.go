package mpreg_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/memlimit"
	"github.com/mpreg/mpreg/internal/testkit"
)

// A socketCounter counts how often a node reaches for the options of its accepted sockets.
type socketCounter struct {
	net.Listener
	uses atomic.Int64
}

type countedSocket struct {
	net.Conn
	uses *atomic.Int64
}

func (l *socketCounter) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return countedSocket{c, &l.uses}, err
}

func (s countedSocket) SyscallConn() (syscall.RawConn, error) {
	s.uses.Add(1)
	return nil, errors.ErrUnsupported
}

type constantGauge memlimit.Reading

func (g constantGauge) Read(int64, int64) memlimit.Reading { return g.Measure() }
func (g constantGauge) Measure() memlimit.Reading          { return memlimit.Reading(g) }
func (constantGauge) Recount()                             {}

// The package link tests what the limit does to a socket, and the stage cgroups that the process survives.
func TestOnlyLackOfMemoryLimitsAReceiveBuffer(t *testing.T) {
	for name, test := range map[string]struct {
		free, maxInFlightBytes int64
		countsSockets, limited bool
	}{
		"a container":      {countsSockets: true, limited: true},
		"another limit":    {},
		"MaxInFlightBytes": {free: 1 << 40, maxInFlightBytes: 1 << 20, countsSockets: true},
	} {
		t.Run(name, func(t *testing.T) {
			tcp, err := net.Listen("tcp", "127.0.0.1:0")
			testkit.Must(t, err)
			listener := &socketCounter{Listener: tcp}
			cfg := mpreg.Config{MemoryLimitBytes: -1, MaxInFlightBytes: test.maxInFlightBytes}
			server, err := mpreg.NewServer(cfg, mpreg.WithListener(listener), mpreg.WithLogger(testkit.Quiet))
			testkit.Must(t, err)
			gauge := constantGauge{Limit: tinyLimit, Free: test.free, Unused: test.free, Sockets: test.countsSockets}
			controllerOf(server).SetHardLimit(gauge, admission.ExplicitSettings{MaxLinks: true})
			started := make(chan struct{})
			server.MustRegister("block", func(ctx context.Context) { close(started); <-ctx.Done() })
			server.MustRegister("upload", func(string) {})
			ctx, cancel := context.WithCancel(t.Context())
			served := make(chan error)
			go func() { served <- server.Serve(ctx) }()
			client := mpreg.NewClient("ws://"+tcp.Addr().String(), mpreg.WithLogger(testkit.Quiet))
			defer func() { client.Close(); cancel(); <-served }()
			go func() { _, _ = client.Call(ctx, "block") }() // a node always admits its only request
			<-started

			before := listener.uses.Load()
			_, err = client.Call(ctx, "upload", strings.Repeat("x", 8<<20))
			testkit.WantError(t, "the upload", err, mpreg.ResourceExhausted, mpreg.ExecutedNo)
			if got := listener.uses.Load() > before; got != test.limited {
				t.Errorf("tried to limit the buffer: %v, want %v", got, test.limited)
			}
		})
	}
}
