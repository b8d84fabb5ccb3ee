package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"runtime/pprof"
)

// worker is the state of a child process: a server, or a client with operations.
type worker struct {
	io.Closer
	address string       // of a server
	client  connections  // a server has none
	profile bytes.Buffer // the CPU profile in progress
}

// runWorker is the main function of a child process. It executes orders until its input ends.
func runWorker(ctx context.Context, in io.Reader, out io.Writer) error {
	orders, reports := json.NewDecoder(in), json.NewEncoder(out)
	var p part
	if err := orders.Decode(&p); err != nil {
		return fmt.Errorf("reading the role of this process: %w", err)
	}
	return profiled(p.Profile, func() error {
		w, err := p.begin(ctx)
		if err != nil {
			return reports.Encode(report{Failure: err.Error()})
		}
		err = reports.Encode(report{Address: w.address})
		for err == nil {
			var o order
			if err = orders.Decode(&o); err == nil {
				err = reports.Encode(w.respond(ctx, o))
			}
		}
		if errors.Is(err, io.EOF) {
			err = nil // the parent has finished
		}
		return closedBecause(err, w)
	})
}

// begin starts the server or client that p describes.
func (p part) begin(ctx context.Context) (*worker, error) {
	c, ok := find(p.Section, p.Contender)
	if !ok {
		return nil, errors.New("unknown contender")
	}
	if p.Server != clientPart {
		address, running, err := c.servers[p.Server](ctx, p.Addresses)
		return &worker{Closer: running, address: address}, err
	}
	w := &worker{client: connections{contender: c, address: entryAddress(p.Addresses)}}
	w.Closer = &w.client
	return w, w.client.grow(ctx, 1)
}

// entryAddress returns the address to which a client connects, or "" if there are no servers.
func entryAddress(addresses []string) string {
	if len(addresses) == 0 {
		return ""
	}
	return addresses[len(addresses)-1]
}

func (w *worker) respond(ctx context.Context, o order) report {
	r, err := w.execute(ctx, o)
	if err != nil {
		return report{Failure: err.Error()}
	}
	return r
}

func (w *worker) execute(ctx context.Context, o order) (r report, err error) {
	o.Settle.do()
	if o.StartProfile {
		w.profile.Reset()
		if err := pprof.StartCPUProfile(&w.profile); err != nil {
			return report{}, err
		}
	}
	if o.Task != nil {
		r.Sample, err = w.client.run(ctx, *o.Task)
	}
	r.Usage = used()
	if o.StopProfile {
		pprof.StopCPUProfile()
		if err == nil {
			r.Spent, err = parseCPUProfile(w.profile.Bytes())
		}
	}
	return r, err
}
