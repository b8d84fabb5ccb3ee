package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
)

// processVariable is set in the environment of a process that this program has
// started: its memory and CPU time are those of one end of a connection.
const processVariable = "BENCH_PROCESS"

// process is this program, started anew as a server or a client. It gets orders
// on its standard input and reports on its standard output, both as JSON. It
// ends when its input is closed.
type process struct {
	name    string // in errors
	address string // where a server serves
	command *exec.Cmd
	input   io.Closer
	orders  *json.Encoder
	reports *json.Decoder
}

// part is the first thing that a process is told: what it is.
type part struct {
	Section, Contender string
	Server             int      // which server of the contender; clientPart for its client
	Addresses          []string // of the servers that run already
	Profile            string   // the start of the names of profiles; empty if none are asked for

	program string // see contender
}

// clientPart is the number of the part that is no server.
const clientPart = -1

func (p part) String() string {
	if p.Server == clientPart {
		return fmt.Sprintf("%s/%s, client", p.Section, p.Contender)
	}
	return fmt.Sprintf("%s/%s, server %d", p.Section, p.Contender, p.Server+1)
}

// order is what a process does next. Without a task it only reports its usage.
type order struct {
	Settle       settling
	StartProfile bool
	Task         *task
	StopProfile  bool
}

// report is the answer to an order, and to the part.
type report struct {
	Address string
	Usage   usage
	Spent   cpuBreakdown // CPU time since the profile was started
	Sample  sample
	Failure string
}

// startProcess starts this program again, and returns when it has begun its
// part.
func startProcess(ctx context.Context, where host, p part) (*process, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, cmp.Or(p.program, program)) //nolint:gosec // it is a build of this program
	cmd.Env = append(os.Environ(), processVariable+"=1", hostVariable+"="+where.ip)
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := where.start(cmd); err != nil {
		return nil, err
	}
	started := &process{p.String(), "", cmd, in, json.NewEncoder(in), json.NewDecoder(out)}
	r, err := started.ask(p)
	if err != nil {
		return nil, closedBecause(err, started)
	}
	started.address = r.Address
	return started, nil
}

// ask sends an order, or the part, and returns the report of it.
func (p *process) ask(message any) (r report, err error) {
	if err := p.orders.Encode(message); err != nil {
		return report{}, fmt.Errorf("%s: process exited: %w", p.name, err)
	}
	if err := p.reports.Decode(&r); err != nil {
		return report{}, fmt.Errorf("%s: process exited: %w", p.name, err)
	}
	if r.Failure != "" {
		return report{}, fmt.Errorf("%s: %s", p.name, r.Failure)
	}
	return r, nil
}

// Close ends the process and waits for it.
func (p *process) Close() error {
	_ = p.input.Close() // it fails if process exited already
	return p.command.Wait()
}
