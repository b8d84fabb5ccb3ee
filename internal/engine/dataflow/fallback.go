package dataflow

import (
	"cmp"
	"context"
	"slices"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/apperr"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// An optional command that fails or times out does not fail its request: a fallback replaces its
// result. A command is also optional if all its consumers are and the caller does not get its result.
// Such a command has no fallback, so its failure propagates to the first consumer that has one.

// Fallbacks tracks the optional commands of a request, and what its response leaves out.
type Fallbacks struct {
	job      *job.Job
	optional []bool          // by command index; nil if no command is optional
	failures []*rpcerr.Error // by command index; written before the consumers start

	leftOut    []wire.LeftOut // failed optional calls and missing shards, in order of failure
	errorBytes int64          // size of their errors
}

// Init sets up a zero Fallbacks, and reports whether the request has an optional command.
func (f *Fallbacks) Init(j *job.Job) bool {
	p, commands := j.Plan, j.Request.Commands
	f.job = j
	if !slices.ContainsFunc(commands, func(c wire.Command) bool { return c.Optional() != nil }) {
		return false
	}
	f.optional = make([]bool, len(commands))
	f.failures = make([]*rpcerr.Error, len(commands))
	byLevel := make([][]int, p.Levels)
	for i := range p.Steps {
		byLevel[p.Steps[i].Level] = append(byLevel[p.Steps[i].Level], i)
	}
	for _, level := range slices.Backward(byLevel) { // visit consumers before their inputs
		for _, i := range level {
			used := p.Steps[i].Consumers
			_, wanted := slices.BinarySearch(p.Results, i)
			f.optional[i] = commands[i].Optional() != nil ||
				!wanted && !slices.ContainsFunc(used, func(by int) bool { return !f.optional[by] })
		}
	}
	p.SetFallbacks(f.failed)
	return true
}

// Optional reports whether a command is optional.
func (f *Fallbacks) Optional(index int) bool { return len(f.optional) > 0 && f.optional[index] }

// failed reports whether a command's result is a fallback or missing.
func (f *Fallbacks) failed(index int) bool { return f.optional != nil && f.failures[index] != nil }

// LeftOut returns the failed optional calls and the missing shards.
func (f *Fallbacks) LeftOut() []wire.LeftOut { return f.leftOut }

// AddMissing lists the shards that the fan-out command index could not call. If it is optional and calls none,
// its empty list is a fallback.
func (f *Fallbacks) AddMissing(index int, missing []wire.LeftOut, called int) {
	f.leftOut = append(f.leftOut, missing...)
	if called == 0 && len(missing) > 0 && f.job.Request.Commands[index].Optional() != nil {
		f.failures[index] = missing[0].Error
	}
}

// Apply replaces the failure of an optional command or element with its fallback, unless the request's context is done.
func (f *Fallbacks) Apply(ctx context.Context, o *Outcome) {
	if o.Err == nil {
		return
	}
	r := cmp.Or(o.Record, new(Record))
	if !f.Optional(r.Index) || !job.MayFallBack(ctx) {
		return
	}
	cmd := &f.job.Request.Commands[r.Index]
	f.leftOut = append(f.leftOut, wire.LeftOut{Name: cmd.Name, Loc: o.Label, Error: f.leftOutError(o.Err)})
	f.job.Node.Counters.Add(observe.Fallbacks, 1)
	if r.parent != nil {
		r.parent.failed[r.position] = true
	} else {
		f.failures[r.Index] = o.Err
	}
	o.Err = nil
	o.Value = codec.Value{}
	switch optional := cmd.Optional(); {
	case optional == nil:
	case r.parent == nil && cmd.FansOut(): // it has no elements that the fallback could replace
		o.Value = codec.Raw(codec.JSON{}, []byte("[]"))
	default:
		o.Value = optional.Fallback
	}
}

// leftOutError returns the error with which the response lists a failed optional call. A wide fan-out can
// have so many failures that they would not fit, so the later ones lose their message and details.
func (f *Fallbacks) leftOutError(err *rpcerr.Error) *rpcerr.Error {
	const overhead = 256 // approximate size of an entry without its message and details
	if f.errorBytes > max(f.job.Node.Config.MaxMessageBytes/8, 64<<10) {
		err = rpcerr.New(err.Code, err.Executed, "message omitted: too many failures")
	}
	f.errorBytes += int64(len(err.Message)+wire.DetailsSize(err.Details)) + overhead
	return err
}

// MissingInput returns an error if one of a command's inputs failed without a fallback.
func (f *Fallbacks) MissingInput(index int) *rpcerr.Error {
	if f.optional == nil {
		return nil
	}
	for _, input := range f.job.Plan.Steps[index].Inputs {
		if err := f.inputError(input); err != nil {
			return err
		}
	}
	return nil
}

// inputError returns the error for the consumers of a command that failed without a fallback, or nil.
func (f *Fallbacks) inputError(input int) *rpcerr.Error {
	cmd := &f.job.Request.Commands[input]
	if !f.failed(input) || cmd.Optional() != nil {
		return nil
	}
	err := f.failures[input]
	return apperr.Carrying(rpcerr.New(err.Code, rpcerr.ExecutedNo, "input %q failed: %s", cmd.Name, err.Message), err)
}
