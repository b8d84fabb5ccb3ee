package main

import (
	"context"
	"fmt"

	"github.com/mpreg/mpreg"
)

// stages are three functions, each of which takes what the one before returned.
// Each runs on its own node, and the client is connected to that of the first.
var stages = [...]string{"first", "second", "third"}

// The rows of graphSection: the ways to call the stages.
const (
	graphCalls = "three calls"
	graphOne   = "one request"
)

// graphSmall is the size of the small value that goes through the stages, in bytes.
const graphSmall = 100

// graphSection compares a request that calls all stages with a call of each.
var graphSection = race("graph", []contender{
	graphContender(graphCalls, separately),
	graphContender(graphOne, together),
}, func(s settings) []task {
	return []task{
		{Operation: graphOperation, Size: graphSmall, Callers: 1, Span: s.span},
		{Operation: graphOperation, Size: graphSmall, Callers: manyCallers, Span: s.span},
		{Operation: graphOperation, Size: s.chain, Callers: 1, Span: s.span},
	}
}, graphTables)

const graphOperation = "stages"

func graphContender(name string, call func(context.Context, *mpreg.Client, []byte) ([]byte, error)) contender {
	c := contender{name: name, connect: func(ctx context.Context, address string) (client, error) {
		c, err := connectNode(ctx, address, cbor)
		if err != nil {
			return client{}, err
		}
		return client{c, map[string]sized{graphOperation: func(size int) operation {
			data := make([]byte, size)
			return func(ctx context.Context) error {
				out, err := call(ctx, c, data)
				if err == nil && (len(out) != size || int(out[0]) != len(stages)) {
					err = fmt.Errorf("%d bytes went through %d stages, and came out as %d bytes", size, len(stages), len(out))
				}
				return err
			}
		}}}, nil
	}}
	for i := range stages {
		stage := stages[len(stages)-1-i] // the client connects to the last server
		c.servers = append(c.servers, mpregNode(mpreg.Config{Name: stage}, nil, func(s *mpreg.Server) error {
			return s.Register(stage, func(b []byte) []byte { b[0]++; return b })
		}))
	}
	return c
}

// separately calls one stage after the other.
func separately(ctx context.Context, c *mpreg.Client, data []byte) (out []byte, err error) {
	out = data
	for _, stage := range stages {
		if out, err = mpreg.Call[[]byte](ctx, c, stage, out); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// together calls all stages by one request.
func together(ctx context.Context, c *mpreg.Client, data []byte) ([]byte, error) {
	r := mpreg.NewRequest()
	last := r.Add(stages[0], data)
	for _, stage := range stages[1:] {
		last = r.Add(stage, last)
	}
	response, err := c.Do(ctx, r)
	if err != nil {
		return nil, err
	}
	return mpreg.Get[[]byte](response, last)
}

func graphTables(s settings, results []*result) []table {
	large := mebibytes(s.chain)
	t := table{
		title: fmt.Sprintf("A chain of three functions on three nodes, each taking the previous one's result. The value is %d B, or %s in the last two columns:", graphSmall, large),
		columns: []string{
			"graph", "1 caller: p50, µs", "vs " + graphCalls, fmt.Sprintf("%d callers: graphs/s", manyCallers), "vs " + graphCalls,
			"CPU, µs", "vs " + graphCalls, large + ": p50, µs", "vs " + graphCalls,
		},
	}
	for _, r := range results {
		row := []string{r.name}
		for _, column := range []struct {
			task   int
			figure func(sample) float64
		}{{0, p50}, {1, rate}, {1, cpu}, {2, p50}} {
			s := r.series[column.task]
			row = append(row, number(s.median(column.figure)), s.to(seriesOf(results, graphCalls, column.task), column.figure))
		}
		t.add(row...)
	}
	return []table{t}
}
