package main

import (
	"context"
	"io"
	"time"
)

// peer is a library that can serve and call any method. To add one, write its file and add it to peers.
type peer struct {
	name     string
	serve    func(ctx context.Context, m method) (address string, running io.Closer, err error)
	dial     func(ctx context.Context, address string, m method) (invoker, io.Closer, error)
	unshared bool // see contender
}

// peers are the fastest libraries of the echo section, each in its fastest configuration.
var peers = []peer{netRPC, ttRPC, dRPC, grpcTuned}

func (p peer) contender(m method) contender {
	return contender{
		name:     p.name,
		unshared: p.unshared,
		servers:  []server{func(ctx context.Context, _ []string) (string, io.Closer, error) { return p.serve(ctx, m) }},
		connect: func(ctx context.Context, address string) (client, error) {
			invoke, connection, err := p.dial(ctx, address, m)
			if err != nil {
				return client{}, err
			}
			return m.client(ctx, connection, invoke)
		},
	}
}

// callTimeout is the timeout of calls that have one. It is never reached.
const callTimeout = 20 * time.Second

// The loads of the rows.
var (
	oneCaller       = task{Callers: 1}
	busyConnection  = task{Callers: manyCallers}
	withDeadline    = task{Callers: manyCallers, Timeout: callTimeout}
	thousandCallers = task{Callers: 1000}
	manyConnections = task{Callers: 1000, Connections: 1000}
	fixedRate       = task{Callers: manyCallers, Rate: 5000}
)

var peersSection = matchSection("peers", []match{
	unaryRace("100 B, 1 caller", messageMethod, plainCluster, oneCaller),
	unaryRace("100 B, 64 callers", messageMethod, plainCluster, busyConnection),
	unaryRace("100 B, 1,000 callers", messageMethod, plainCluster, thousandCallers),
	unaryRace("access file", messageMethod, accessCluster, busyConnection),
	unaryRace("deadline", contextMethod, plainCluster, withDeadline),
	unaryRace("handler blocks for 1 ms", blockingMethod, plainCluster, withDeadline),
	unaryRace("add", addMethod, plainCluster, busyConnection),
	unaryRace("600 B", recordMethod, plainCluster, busyConnection),
	unaryRace("nested protobuf", orderMethod, plainCluster, busyConnection),
	unaryRace("1,000 connections, 100 B", messageMethod, plainCluster, manyConnections),
	unaryRace("1,000 connections, 600 B", recordMethod, plainCluster, manyConnections),
	unaryRace("5,000 calls/s", messageMethod, plainCluster, fixedRate),
	httpRace("HTTP", plainCluster),
	httpRace("HTTP, access file", accessCluster),
}, raceTables)

// The names of the subjects of a race.
const (
	cborSubject = "mpreg cbor"
	jsonSubject = "mpreg json"
)

// unaryRace returns a race of all peers. Only mpreg has the deployment's features.
func unaryRace(name string, m method, d deployment, load task) match {
	list := []contender{m.onNode(d, cbor).named(cborSubject), m.onNode(d).named(jsonSubject)}
	for _, p := range peers {
		list = append(list, p.contender(m))
	}
	return race(name, load, append(list, limit.contender(m))...)
}

func httpRace(name string, d deployment) match {
	return race(name, busyConnection, overHTTP(messageMethod.node(d)).named(jsonSubject), overHTTP(serveHTTPEcho).named("net/http"))
}
