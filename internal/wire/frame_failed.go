package wire

import (
	"math"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// Failed tells a node of a call that has failed in its client, where no node would see it.
type Failed struct {
	Function string
	Locs     []string
	Code     rpcerr.Code
	Executed bool // the function has returned; otherwise the request was not sent
	Message  string
}

// Failed writes a FAILED frame.
func (f *Frame) Failed(call *Failed) {
	f.Reset()
	f.buf = AppendFrameHeader(f.buf, FrameHeader{Kind: KindFailed, Flags: FlagIgnorable})
	(&coder{w: f}).failed(call)
}

// DecodeFailed decodes the body of a FAILED frame. Errors are of type *rpcerr.Error.
func DecodeFailed(body []byte) (*Failed, error) {
	call := new(Failed)
	c := coder{r: frameReader{kind: KindFailed, data: body}}
	c.failed(call)
	c.r.end()
	if c.r.err != nil {
		return nil, c.r.err
	}
	return call, nil
}

func (c *coder) failed(call *Failed) {
	c.as("function").str(&call.Function)
	c.as("locs").names(&call.Locs)
	number(c.as("code"), &call.Code, math.MaxInt16)
	c.as("executed").option(&call.Executed)
	c.as("message").str(&call.Message)
}
