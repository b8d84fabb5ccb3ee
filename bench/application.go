package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/mpreg/mpreg/bench/transit"
)

const (
	applicationName = "application"
	pageExperiment  = "timed pages"

	// applicationSpans is how many times longer than usual a measurement lasts. Each process must
	// collect garbage several times in it, or that cost would be missed.
	applicationSpans = 5
)

var (
	mpregTransit = transitContender("mpreg", transitNode, mpregFrontEnd)
	grpcTransit  = transitContender("grpc-go", transitGRPCServer, grpcFrontEnd)
)

var applicationSection = withRollingRestart(versus(applicationName,
	"An HTTP front end and six services. A request takes six calls, and its CPU time is summed over the seven processes:",
	[]match{pages(manyCallers), pages(8), pages(1)}))

func pages(callers int) match {
	return pair(callersName(callers), mpregTransit, grpcTransit, func(s settings) task {
		return task{Operation: pageExperiment, Callers: callers, Span: applicationSpans * s.span}
	}, figure{"CPU per request, µs", serverCPU}, figure{"requests/s", rate}, figure{"p50, µs", p50}, figure{"p99, µs", p99})
}

func callersName(n int) string {
	if n == 1 {
		return "1 caller"
	}
	return strconv.Itoa(n) + " callers"
}

// transitContender returns the application on one library. Its servers are in the order of
// transit.Services, followed by the front end.
func transitContender(name string, host func(transit.Service) server, frontEnd server) contender {
	c := contender{name: name, connect: connectFrontEnd}
	for _, s := range transit.Services {
		c.servers = append(c.servers, host(s))
	}
	c.servers = append(c.servers, frontEnd)
	return c
}

func connectFrontEnd(ctx context.Context, address string) (client, error) {
	c, err := transit.NewClient(ctx, address, manyCallers)
	if err != nil {
		return client{}, err
	}
	return client{
		Closer:      c,
		experiments: map[string]experiment{pageExperiment: timingEveryCall(c.Get)},
	}, nil
}

// timingEveryCall is for slow operations, of which measure would time too few for a percentile.
func timingEveryCall(op operation) experiment {
	return func(ctx context.Context, t task) (sample, error) {
		j, elapsed := crowd(ctx, slices.Repeat([]operation{op}, t.Callers), after(t.Span))
		if j.why != nil {
			return sample{}, fmt.Errorf("%d calls failed, the first with: %w", j.failed, j.why)
		}
		return j.sample(elapsed), nil
	}
}
