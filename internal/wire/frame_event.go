package wire

import (
	"math"
)

// Event writes an EVENT frame for request id. It returns an *rpcerr.Error if the details of
// e.Error cannot be encoded.
func (f *Frame) Event(id uint64, e *Event) error {
	f.begin(KindEvent, id)
	c := coder{w: f}
	c.event(e)
	if c.err != nil {
		return f.abort(c.err)
	}
	return nil
}

// DecodeEvent decodes the body of an EVENT frame. Times have microsecond precision, and
// unknown values of What are preserved. Errors are of type *rpcerr.Error.
func DecodeEvent(body []byte) (*Event, error) {
	c := coder{r: frameReader{kind: KindEvent, data: body}}
	e := new(Event)
	c.event(e)
	c.r.end()
	if c.r.err != nil {
		return nil, c.r.err
	}
	return e, nil
}

func (c *coder) event(e *Event) {
	c.as("name").name(&e.Name)
	c.as("fun").name(&e.Function)
	c.as("what").name(&e.What)
	c.as("node").str(&e.Node)
	c.as("t_us").millis(&e.AtMS)
	c.as("duration_us").millis(&e.DurationMS)
	number(c.as("bytes"), &e.Bytes, math.MaxInt64)
	for c.beginTLVs(); c.nextPass(); {
		if c.tlv(1, "error", e.Error != nil) {
			c.error(&e.Error)
		}
	}
}
