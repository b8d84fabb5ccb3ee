package main

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// contenderRun is a contender whose processes run.
type contenderRun struct {
	closers
	name    string // "section/contender"
	servers []*process
	client  *process

	// What the processes had in memory before the first task: what is measured is
	// what comes on top.
	idleServers, idleClient uint64
}

// open starts the processes of a contender, and connects the client. l lies between the first server and all others.
// profiles is the directory for their profiles, or empty.
func (c contender) open(ctx context.Context, section string, l link, profiles string) (*contenderRun, error) {
	network, err := l.open()
	if err != nil {
		return nil, err
	}
	m := &contenderRun{closers: closers{network}, name: section + "/" + c.name}
	var addresses []string
	for i := range len(c.servers) + 1 {
		p := part{Section: section, Contender: c.name, Server: i, Addresses: addresses, program: c.program}
		if i == len(c.servers) {
			p.Server = clientPart
		}
		if profiles != "" {
			p.Profile = profileName(profiles, p)
		}
		where := network.near
		if i == 0 {
			where = network.far
		}
		started, err := startProcess(ctx, where, p)
		if err != nil {
			return nil, closedBecause(err, m)
		}
		m.closers = append(m.closers, started)
		if p.Server == clientPart {
			m.client = started
			break
		}
		m.servers, addresses = append(m.servers, started), append(addresses, started.address)
	}
	servers, err := m.askServers(order{Settle: emptied})
	if err != nil {
		return nil, closedBecause(err, m)
	}
	client, err := m.client.ask(order{Settle: emptied})
	if err != nil {
		return nil, closedBecause(err, m)
	}
	m.idleServers, m.idleClient = servers.Usage.Peak, client.Usage.Peak
	return m, nil
}

// task is what a client does for one sample.
type task struct {
	Operation   string
	Size        int // bytes of a value, for operations that have one
	Items       int // in each stream; 0 for one stream that lasts for the span
	Callers     int
	Connections int           // among which the callers are divided; 0 means 1
	Rate        float64       // calls per second, if they start whether or not earlier ones have ended
	Load        float64       // the same as a multiple of capacity, for experiments
	Span        time.Duration // the operation is repeated for so long, and done once at least
	Memory      bool          // the peak of memory is measured; this makes the task slower
	Profile     bool          // it is measured where the CPU time goes
	WarmUp      warmUp

	Timeout      time.Duration // of each call, if positive
	Uncancelable bool          // only the timeout ends a call's context, because net/rpc, a common reference, ignores it

	// Beside is an operation with a value of BesideSize bytes that is done once
	// meanwhile. Its end is the end of the task, in place of the span.
	Beside     string
	BesideSize int
}

// warmUp is how a connection is prepared for a task.
type warmUp int

const (
	everyRound warmUp = iota // the task runs briefly before each sample
	firstRound               // an extra round is discarded; for distant links, where nothing is brief
	builtIn                  // the experiment has its own
)

// beside returns the task with a large operation meanwhile.
func (t task) beside(operation string, size int) task {
	t.Beside, t.BesideSize = operation, size
	return t
}

func (t task) String() string {
	s := fmt.Sprintf("%s, %d callers", t.Operation, t.Callers)
	if t.Load > 0 {
		s = fmt.Sprintf("%s, %v × capacity", t.Operation, t.Load)
	}
	if t.Size > 0 {
		s += ", " + mebibytes(t.Size)
	}
	if t.Beside != "" {
		s += fmt.Sprintf(", beside %s of %s", t.Beside, mebibytes(t.BesideSize))
	}
	return s
}

// during has callers repeat a small operation while a large one lasts.
func during(ctx context.Context, small []operation, large operation) (sample, error) {
	var took time.Duration
	var failed error
	end := make(chan struct{})
	go func() {
		defer close(end)
		start := time.Now()
		failed = large(ctx)
		took = time.Since(start)
	}()
	s, err := measure(ctx, end, small...)
	<-end // if a small operation failed, the large one still runs
	s.Transfer = took
	return s, errors.Join(err, failed)
}

// probe returns a probe that has the client carry out a task.
func (m *contenderRun) probe(samples *series, t task) probe {
	return probe{m.name + ", " + t.String(), samples, func(context.Context) (sample, error) { return m.measure(t) }}
}

// measure has the client carry out a task, and adds what the servers used
// meanwhile.
func (m *contenderRun) measure(t task) (sample, error) {
	settle := collected
	switch {
	case t.Memory:
		settle = emptied
	case t.Connections > 1:
		settle = unsettled // the heap is so large that no other collection would fall within the span
	}
	if _, err := m.askServers(order{Settle: settle}); err != nil {
		return sample{}, err
	}
	if _, err := m.client.ask(order{Settle: settle, Task: t.warmUp()}); err != nil {
		return sample{}, err
	}
	before, err := m.askServers(order{StartProfile: t.Profile})
	if err != nil {
		return sample{}, err
	}
	r, err := m.client.ask(order{StartProfile: t.Profile, Task: &t, StopProfile: t.Profile})
	if err != nil {
		return sample{}, err
	}
	now, err := m.askServers(order{StopProfile: t.Profile})
	s := r.Sample
	s.Server, s.ClientSpent, s.ServerSpent = now.Usage.since(before.Usage), r.Spent, now.Spent
	s.Server.Peak -= min(m.idleServers, s.Server.Peak)
	s.Client.Peak -= min(m.idleClient, s.Client.Peak)
	return s, err
}

// warmUp returns what a client does before the task, because the first calls pay
// for what later ones find ready. It is nil if the task warms up otherwise, or if
// memory is measured: that is part of it.
func (t task) warmUp() *task {
	if t.Memory || t.WarmUp != everyRound {
		return nil
	}
	t.Span /= 10
	t.Beside = ""
	return &t
}

// askServers has all servers carry out an order. It returns what they used
// together.
func (m *contenderRun) askServers(o order) (sum report, err error) {
	for _, p := range m.servers {
		r, err := p.ask(o)
		if err != nil {
			return report{}, err
		}
		sum.Usage, sum.Spent = sum.Usage.plus(r.Usage), sum.Spent.plus(r.Spent)
	}
	return sum, nil
}
