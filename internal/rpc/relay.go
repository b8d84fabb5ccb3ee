package rpc

import (
	"errors"

	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/wire"
)

// Relay takes the answer to a request that was passed on. No goroutine waits for it.
type Relay interface {
	// Answered takes one of frame, large and err. The goroutine that reads the link calls it, or the one
	// that has found out that the link is lost, so it must not wait. frame is valid until it returns.
	Answered(frame []byte, large *link.Large, err error)
}

// Passage is the memory of a request that is passed on. The next one may use it when the answer was
// taken, or withdrawn, and Pass has returned.
type Passage struct {
	reply reply
	frame wire.Frame
}

// Forget drops the answer.
func (x *Passage) Forget() { x.reply = reply{} }

// Expect makes to take the answer to the request that Pass sends under the id which Expect returns.
func (p *Peer) Expect(x *Passage, to Relay) (id uint64, err error) {
	x.reply = reply{relay: to}
	return p.slots.Put(&x.reply)
}

// Pass sends a request. from is the link whose reader calls Pass: that writes the frame when it needs more
// input. Pass never waits. After an error nothing was sent.
func (p *Peer) Pass(x *Passage, id uint64, r *wire.Request, from *link.Link) error {
	if err := x.frame.Request(id, r); err != nil {
		return err
	}
	if most := p.theirs.Limits.MessageBytes; most > 0 && int64(x.frame.Size()) > most {
		return errTooLarge
	}
	var few [4][]byte
	return p.Link.Leave(from, x.frame.Parts(few[:0]), nil)
}

// errTooLarge says that a request can't be passed on. Its caller gets the error of [Peer.Do].
var errTooLarge = errors.New("the other end takes no message of this size")

// Withdraw makes the answer unwanted. It reports false if the answer was taken before. tell says that the
// other end should know.
func (p *Peer) Withdraw(id uint64, tell bool) bool {
	_, ok := p.take(id)
	if ok && tell {
		p.cancel(id)
	}
	return ok
}

// PassBack answers a request with the frame of an answer that another node has given. from is the link
// whose reader calls it. PassBack never waits. queued is as in Write.
func (p *Peer) PassBack(x *Passage, id uint64, answer []byte, from *link.Link, queued func()) error {
	if err := x.frame.Answer(id, answer); err != nil {
		return err
	}
	var few [4][]byte
	return p.Link.Leave(from, x.frame.Parts(few[:0]), queued)
}

// Read decodes the answer to r that a Relay has taken.
func (p *Peer) Read(frame []byte, r *wire.Request) (*wire.Response, error) {
	return p.response(new(wire.ResponseMemory), frame, r)
}
