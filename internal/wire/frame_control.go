package wire

import (
	"fmt"
	"math"
)

// Goaway writes a GOAWAY frame.
func (f *Frame) Goaway(g *Goaway) {
	f.begin(KindGoaway, 0)
	f.uvarint(uint64(g.Reason))
	f.str(g.Message)
}

// DecodeGoaway decodes the body of a GOAWAY frame. Errors are of type *rpcerr.Error.
func DecodeGoaway(body []byte) (*Goaway, error) {
	d := frameReader{kind: KindGoaway, data: body}
	g := &Goaway{Reason: GoawayOther}
	if n := d.uvarint("reason"); n >= uint64(GoawayDraining) && n <= uint64(GoawayUnused) {
		g.Reason = GoawayReason(n)
	}
	g.Message = d.str("message")
	d.end()
	if d.err != nil {
		return nil, d.err
	}
	return g, nil
}

// Others writes an OTHERS frame, which gives a client the URLs of other nodes. Clients
// that do not support the frame ignore it.
func (f *Frame) Others(urls []string) {
	f.Reset()
	f.buf = AppendFrameHeader(f.buf, FrameHeader{Kind: KindOthers, Flags: FlagIgnorable})
	f.strs(urls)
}

// DecodeOthers decodes the body of an OTHERS frame. Errors are of type *rpcerr.Error.
func DecodeOthers(body []byte) ([]string, error) {
	d := frameReader{kind: KindOthers, data: body}
	urls := d.names("urls")
	if len(urls) > maxOthers {
		d.fail("urls", "has %d entries (limit %d)", len(urls), maxOthers)
	}
	for i, u := range urls {
		if len(u) > maxURL {
			d.fail(fmt.Sprintf("urls[%d]", i), "has %d bytes (limit %d)", len(u), maxURL)
		}
	}
	d.end()
	if d.err != nil {
		return nil, d.err
	}
	return urls, nil
}

// Move writes a MOVE frame.
func (f *Frame) Move(m *Move) {
	f.Reset()
	f.buf = AppendFrameHeader(f.buf, FrameHeader{Kind: KindMove, Flags: FlagIgnorable})
	(&coder{w: f}).move(m)
}

// DecodeMove decodes the body of a MOVE frame. Errors are of type *rpcerr.Error.
func DecodeMove(body []byte) (*Move, error) {
	m := new(Move)
	c := coder{r: frameReader{kind: KindMove, data: body}}
	c.move(m)
	c.r.end()
	if c.r.err != nil {
		return nil, c.r.err
	}
	return m, nil
}

func (c *coder) move(m *Move) {
	c.as("home").str(&m.Home)
	c.as("condition").str(&m.Condition)
	number(c.as("dials"), &m.Dials, math.MaxInt8)
	number(c.as("referrals"), &m.Referrals, math.MaxInt8)
}
