package gossip_test

import (
	"fmt"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/wire"
)

// process simulates a machine's environment: its links, its timer and an operating system
// that may suspend it.
type process struct {
	w           *world
	host        *host
	serial      int // a number that no other process has
	id          string
	incarnation int64
	machine     *gossip.Machine
	alive       bool
	leaving     bool
	started     time.Duration
	skew        time.Duration // of its monotonic clock against the world's

	links map[string]*end // links reported to the machine
	ends  []*end          // all of its connections

	frozen bool
	inbox  []func()      // what came in while the process was frozen
	free   time.Duration // when the process gets to what comes in now
	armed  time.Duration // when the timer fires; 0: it is not set
	due    bool          // the timer has fired, and the process has not handled it yet
	spins  int

	content int // version of what the process offers, as the simulator counts
	keeps   bool
	frame   wire.Frame
	seen    map[string]observation
	tx, rx  int64
}

func (p *process) String() string { return fmt.Sprintf("node %d (%.8s)", p.host.index, p.id) }

// clock is the process's monotonic clock.
func (p *process) clock() time.Duration { return p.w.now + p.skew }

// do runs fn now, or when the process gets to it, or never. Functions run in the order
// of the calls.
func (p *process) do(fn func()) { p.work(eventCost, fn) }

// work is do for a function that takes some time of a core.
func (p *process) work(cost time.Duration, fn func()) {
	w := p.w
	wait := w.cores.use(w.now, cost, w.slow)
	switch {
	case w.load > 0 && w.rng.IntN(500) == 0:
		wait += w.randDuration(3 * time.Second) // a garbage collection, or the turn of other processes
	case w.load > 0:
		wait += w.randDuration(w.load)
	case len(w.cores) == 0:
		p.enqueue(fn)
		return
	}
	p.free = max(p.free+1, w.now+wait)
	w.at(p.free, func() { p.enqueue(fn) })
}

func (p *process) enqueue(fn func()) {
	switch {
	case !p.alive:
	case p.frozen:
		p.w.checkQueue("events of a frozen process", len(p.inbox))
		p.inbox = append(p.inbox, fn)
	default:
		fn()
	}
}

// step feeds the machine an input and applies its output.
func (p *process) step(fn func(now time.Duration)) {
	if !p.alive {
		return
	}
	fn(p.clock())
	p.settle()
}

// settle applies the machine's output and sets the timer.
func (p *process) settle() {
	for range 100 {
		out := p.machine.TakeOutput()
		if p.applyOutput(&out) {
			p.arm()
			return
		}
	}
	p.w.oracle.fail("%v asks for something without end", p)
}

// applyOutput applies the machine's output. It reports whether that produced no new
// input.
func (p *process) applyOutput(out *gossip.Output) bool {
	for _, e := range out.Events {
		p.w.oracle.event(p, e)
	}
	for _, n := range out.Warnings {
		p.w.oracle.onWarning(p, n)
	}
	for _, s := range out.Sends {
		p.send(s.To, s.Gossip)
	}
	for _, id := range out.Silent {
		if e := p.links[id]; e != nil {
			e.silent = true
		}
	}
	for _, d := range out.Dials {
		p.w.net.dial(p, d)
	}
	for _, id := range out.Unused {
		if e := p.links[id]; e != nil && !p.keeps {
			e.close(gossip.Closed)
			delete(p.links, id)
			p.machine.LinkDown(p.clock(), id, gossip.Closed)
		}
	}
	return len(out.Unused) == 0
}

// arm sets the timer to when the machine has something to do.
func (p *process) arm() {
	if p.due {
		return
	}
	at := max(p.machine.NextDeadline()-p.skew, p.w.now)
	if p.armed != 0 && p.armed <= at {
		return
	}
	p.armed = at
	p.w.at(at, func() {
		if p.armed == at {
			p.armed, p.due = 0, true
			if p.w.prompt {
				p.enqueue(p.advance)
			} else {
				p.do(p.advance)
			}
		}
	})
}

// advance runs when the timer fires. The machine must not be due again at once, for
// ever.
func (p *process) advance() {
	p.due = false
	now := p.clock()
	if p.machine.NextDeadline() > now {
		p.arm()
		return
	}
	p.machine.Advance(now)
	if p.machine.NextDeadline() > now {
		p.spins = 0
	} else if p.spins++; p.spins > 100 {
		p.w.oracle.fail("%v is due again and again without getting on: next %v, now %v", p, p.machine.NextDeadline(), now)
		p.alive = false
		return
	}
	p.settle()
}

// crash kills the process; its kernel resets all connections.
func (p *process) crash() { p.end(gossip.Lost) }

func (p *process) end(loss gossip.DownReason) {
	p.w.trace("%v ends", p)
	p.alive, p.frozen, p.inbox = false, false, nil
	p.host.process = nil
	p.w.oracle.onExit(p)
	for _, e := range p.ends {
		e.close(loss)
	}
}

// powerOff kills the process silently and makes its host unresponsive.
func (p *process) powerOff() {
	for _, e := range p.ends {
		e.vanish()
	}
	p.host.up = false
	p.crash()
}

// leave announces departure and exits once the announcement has had time to spread.
func (p *process) leave() {
	p.leaving = true
	p.w.oracle.onExit(p)
	p.step(p.machine.Leave)
	p.w.after(50*time.Millisecond+p.w.randDuration(200*time.Millisecond), func() {
		p.do(func() { p.end(gossip.Closed) })
	})
}

// freeze stops the process. If d is not 0, the process continues after d. In most cases
// the late timer then runs first, which is the worst case for a node that trusts its
// clock.
func (p *process) freeze(d time.Duration) {
	p.frozen = true
	p.w.oracle.onFreeze(p)
	if d > 0 {
		p.w.after(d, p.thaw)
	}
}

func (p *process) thaw() {
	if !p.alive || !p.frozen {
		return
	}
	p.w.oracle.onThaw(p)
	p.frozen = false
	if p.w.rng.IntN(4) > 0 {
		p.advance()
	}
	inbox := p.inbox
	p.inbox = nil
	for _, fn := range inbox {
		p.enqueue(fn)
	}
	p.do(p.advance)
}

// jump makes the clock of the process jump ahead, as after a machine was suspended.
func (p *process) jump(d time.Duration) {
	p.skew += d
	p.armed = 0
	p.do(p.arm)
}
