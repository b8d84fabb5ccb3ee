package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"
)

// idleEcho is the size of the call that each connection makes before it falls idle.
const idleEcho = 20_000

// idleSpans is how long the connections are idle before memory is measured.
const idleSpans = 150

// grpcPinging has mpreg's default keepalive.
var grpcPinging = serviceContender("grpc-go", grpcDefaults.dial, grpcOptions{
	server: []grpc.ServerOption{grpc.KeepaliveParams(keepalive.ServerParameters{Time: 15 * time.Second, Timeout: 10 * time.Second})},
}.serve)

var idleContenders = []contender{mpregCBORService, grpcPinging}

var idleSection = section{
	name:       "idle",
	rows:       []string{mpregCBORService.name, grpcPinging.name},
	contenders: idleContenders,
	requires:   canMeasureMemory,
	run:        runIdle,
}

func canMeasureMemory() error {
	if used().Peak == 0 {
		return errors.New("measuring resident memory needs Linux")
	}
	return nil
}

// runIdle has a single round, because memory hardly varies.
func runIdle(ctx context.Context, s settings, rows []string) ([]table, error) {
	pause := idleSpans * s.span
	t := table{
		title: fmt.Sprintf("A server with %s connections, each of which has echoed 20 kB and then been idle for %v:",
			number(float64(s.connections)), pause),
		columns: []string{"idle", "resident memory per connection, kB", "vs " + grpcPinging.name, "CPU, ms per second"},
	}
	measured := map[string]series{}
	for _, c := range idleContenders {
		if !slices.Contains(rows, c.name) {
			continue
		}
		one, err := measureIdle(ctx, c, s, pause)
		if err != nil {
			return nil, err
		}
		measured[c.name] = series{one}
	}
	memory := func(x sample) float64 { return serverPeak(x) / 1000 / float64(s.connections) }
	load := func(x sample) float64 { return micros(x.Server.CPU) / 1000 / x.Elapsed.Seconds() }
	for _, row := range rows {
		own := measured[row]
		t.add(row, number(own.median(memory)), own.to(measured[grpcPinging.name], memory), number(own.median(load)))
	}
	return []table{t}, nil
}

// measureIdle returns the server's CPU time during the pause, and its memory afterwards.
func measureIdle(ctx context.Context, c contender, s settings, pause time.Duration) (_ sample, err error) {
	m, err := c.open(ctx, "idle", link{}, s.profiles)
	if err != nil {
		return sample{}, err
	}
	defer m.closeInto(&err)
	if _, err := m.client.ask(order{Task: &task{Operation: idleExperiment, Size: idleEcho, Callers: s.connections}}); err != nil {
		return sample{}, err
	}
	// The first of two collections, which is how many it takes to empty a sync.Pool.
	before, err := m.askServers(order{Settle: emptied})
	if err != nil {
		return sample{}, err
	}
	<-after(pause)
	idle, err := m.askServers(order{})
	if err != nil {
		return sample{}, err
	}
	settled, err := m.askServers(order{Settle: emptied})
	server := idle.Usage.since(before.Usage)
	server.Peak = settled.Usage.Peak - min(m.idleServers, settled.Usage.Peak)
	return sample{Elapsed: pause, Server: server}, err
}

// idleConnections holds connections until it is closed.
type idleConnections struct {
	closers
	dial func(context.Context) (service, error)
}

// open is an experiment that opens a connection for each of the task's callers, and makes an echo on it.
func (c *idleConnections) open(ctx context.Context, t task) (sample, error) {
	for range t.Callers {
		s, err := c.dial(ctx)
		if err != nil {
			return sample{}, fmt.Errorf("connection %d: %w", len(c.closers)+1, err)
		}
		c.closers = append(c.closers, s)
		if err := echoed(t.Size, s.echo)(ctx); err != nil {
			return sample{}, err
		}
	}
	return sample{Calls: t.Callers}, nil
}
