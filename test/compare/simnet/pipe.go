package simnet

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	sendBuffer    = 64 << 10  // a writer waits while this many bytes are unsent
	receiveWindow = 256 << 10 // no more is sent while this many bytes are in transit or unread

	// These are the bounds of Linux's retransmission timeout, which doubles with each lost packet.
	minRetransmit = 200 * time.Millisecond
	maxRetransmit = 2 * time.Minute

	// turnsPerSecond is how often the connections of a path with a limited rate take turns.
	turnsPerSecond = 10
)

// A pipe is one direction of a connection. It has no goroutine, and allocates nothing once its buffers have grown, so that it
// adds little to the time and memory that a comparison measures. Network.mu guards it.
type pipe struct {
	from, to    *Host
	route, back *route

	data      bytes.Buffer // first the bytes that have arrived, then those in transit, then the unsent ones
	arrived   int
	inTransit []packet
	unsent    int

	finishing bool // the writer has closed; that travels like a last packet
	finSent   bool
	finished  bool // the end has arrived
	abandoned bool // the reader has closed
	stuck     bool
	broken    bool

	retransmit time.Duration // the current backoff; 0 if the last packet was delivered
	nextSend   time.Time
	sendTimer  alarm

	reader, writer waiter
}

// A packet of size 0 marks the end of the data.
type packet struct {
	size    int
	arrival time.Time
}

// newPipe needs n.mu.
func (n *Network) newPipe(from, to *Host) *pipe {
	p := &pipe{from: from, to: to, route: n.route(from.name, to.name), back: n.route(to.name, from.name)}
	p.sendTimer = alarm{mu: &n.mu, ring: p.send}
	p.reader.init(&n.mu)
	p.writer.init(&n.mu)
	n.pipes[p] = true
	return p
}

func (p *pipe) connects(some, others []string) bool {
	return slices.Contains(some, p.from.name) && slices.Contains(others, p.to.name) ||
		slices.Contains(others, p.from.name) && slices.Contains(some, p.to.name)
}

// send transmits as much as the path and the receiver allow. It is called whenever that may have changed.
func (p *pipe) send() {
	for p.hasSendable() && !p.stuck && !p.route.Held {
		now := time.Now()
		switch {
		case now.Before(p.nextSend):
			p.sendTimer.set(p.nextSend)
			return
		case p.route.Down:
			p.retransmit = min(max(2*p.retransmit, minRetransmit+p.route.Latency+p.back.Latency), maxRetransmit)
			p.nextSend = now.Add(p.retransmit)
		case p.abandoned && p.unsent > 0:
			p.reset()
		default:
			p.retransmit = 0
			p.transmit(now)
		}
	}
}

func (p *pipe) window() int { return receiveWindow - (p.data.Len() - p.unsent) }

func (p *pipe) hasSendable() bool {
	switch {
	case p.broken:
		return false
	case p.unsent > 0:
		return p.window() > 0 || p.abandoned
	}
	return p.finishing && !p.finSent
}

// transmit sends one packet.
func (p *pipe) transmit(now time.Time) {
	r := p.route
	size := min(p.unsent, p.window())
	departure := now
	if r.Rate > 0 {
		size = min(size, max(1, r.Rate/turnsPerSecond))
		departure = later(now, r.busyUntil).Add(time.Duration(size) * time.Second / time.Duration(r.Rate))
		r.busyUntil, p.nextSend = departure, departure
	}
	arrival := departure.Add(r.Latency)
	if r.Jitter > 0 {
		arrival = arrival.Add(rand.N(r.Jitter))
	}
	p.inTransit = append(p.inTransit, packet{size, arrival})
	p.unsent -= size
	p.finSent = size == 0
	p.reader.wakeAt(p.inTransit[0].arrival)
	p.writer.cond.Broadcast()
}

// receive takes delivery of the packets that are due. A packet never overtakes an earlier one.
func (p *pipe) receive() {
	due := 0
	for _, next := range p.inTransit {
		if next.arrival.After(time.Now()) {
			p.reader.wakeAt(next.arrival)
			break
		}
		p.arrived += next.size
		p.finished = next.size == 0
		due++
	}
	p.inTransit = slices.Delete(p.inTransit, 0, due)
}

func (p *pipe) reset() {
	p.broken = true
	p.data = bytes.Buffer{}
	delete(p.from.network.pipes, p)
	p.reader.cond.Broadcast()
	p.writer.cond.Broadcast()
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
