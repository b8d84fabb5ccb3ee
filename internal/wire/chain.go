package wire

import (
	"math"
	"time"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// FeatureChain in a HELLO announces that the sender runs chains; see [Request.Chain].
const FeatureChain = "chain"

// ChainProgress reports how far a chain got. The response's only result is that of the last command in Runs. It
// may be a lease, unless the request's Return names that command.
type ChainProgress struct {
	Runs  []ChainRun    // of the commands that succeeded, in order; at least one
	Error *rpcerr.Error // of the next command, after which none was started; nil if all succeeded
}

// ChainRun describes a command of a chain that succeeded.
type ChainRun struct {
	Duration      time.Duration
	ArgumentBytes int
	ResultBytes   int
}

// Size returns the approximate size of the encoded command in bytes.
func (c *Command) Size() int {
	const overhead = 4 // per entry
	n := len(c.Name) + len(c.Function) + overhead
	for _, loc := range c.Locs {
		n += len(loc) + overhead
	}
	for i := range c.Args {
		n += len(c.Args[i].Bytes()) + overhead
	}
	for key, v := range c.Kwargs {
		n += len(key) + len(v.Bytes()) + overhead
	}
	return n + len(c.Refs)*8*overhead
}

// chainProgress writes the content of the TLV.
func (f *Frame) chainProgress(p *ChainProgress) error {
	f.count(len(p.Runs))
	for _, run := range p.Runs {
		f.uvarint(microseconds(run.Duration))
		f.count(run.ArgumentBytes)
		f.count(run.ResultBytes)
	}
	if p.Error == nil {
		return nil
	}
	return f.error(p.Error)
}

// chainProgress is the inverse of Frame.chainProgress.
func (d *frameReader) chainProgress() *ChainProgress {
	const field, minSize = "chain", 3
	p := &ChainProgress{Runs: make([]ChainRun, d.count(field, minSize))}
	if len(p.Runs) == 0 {
		d.fail(field, "lists no command")
	}
	for i := range p.Runs {
		p.Runs[i] = ChainRun{d.micros(field), int(d.uvarintMax(field, math.MaxInt)), int(d.uvarintMax(field, math.MaxInt))}
	}
	if d.left() > 0 {
		p.Error = d.error()
	}
	return p
}
