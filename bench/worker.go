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

// worker is what runs in a process that was started by another: a server, or a
// client with operations.
type worker struct {
	io.Closer
	address    string
	operations map[string]sized
	profile    bytes.Buffer // while a profile is made for a report
}

// beProcess is the main function of such a process. It carries out orders until
// there are no more.
func beProcess(ctx context.Context, in io.Reader, out io.Writer) error {
	orders, reports := json.NewDecoder(in), json.NewEncoder(out)
	var p part
	if err := orders.Decode(&p); err != nil {
		return fmt.Errorf("no part was given: %w", err)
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
				err = reports.Encode(w.answer(ctx, o))
			}
		}
		if errors.Is(err, io.EOF) {
			err = nil // there are no more orders
		}
		return closedBecause(err, w)
	})
}

// begin starts the server or the client that the part is about.
func (p part) begin(ctx context.Context) (*worker, error) {
	c, ok := find(p.Section, p.Contender)
	if !ok {
		return nil, errors.New("unknown contender")
	}
	if p.Server != clientPart {
		address, running, err := c.servers[p.Server](ctx, p.Addresses)
		return &worker{Closer: running, address: address}, err
	}
	cl, err := c.connect(ctx, p.Addresses[len(p.Addresses)-1])
	return &worker{Closer: cl.Closer, operations: cl.operations}, err
}

func (w *worker) answer(ctx context.Context, o order) report {
	r, err := w.carryOut(ctx, o)
	if err != nil {
		return report{Failure: err.Error()}
	}
	return r
}

func (w *worker) carryOut(ctx context.Context, o order) (r report, err error) {
	o.Settle.do()
	if o.StartProfile {
		w.profile.Reset()
		if err := pprof.StartCPUProfile(&w.profile); err != nil {
			return report{}, err
		}
	}
	if o.Task != nil {
		r.Sample, err = o.Task.run(ctx, w.operations)
	}
	r.Usage = used()
	if o.StopProfile {
		pprof.StopCPUProfile()
		if err == nil {
			r.Spent, err = spent(w.profile.Bytes())
		}
	}
	return r, err
}
