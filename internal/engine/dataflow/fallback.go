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
// result. A command is also optional if all its consumers are, the caller does not get its result, and it has no
// successors. Such a command has no fallback, so its failure propagates to the first consumer that has one.

// Fallbacks tracks the optional commands of a request, and what its response leaves out.
type Fallbacks struct {
	job      *job.Job
	optional []bool    // by command index; nil if no command is optional
	failures []failure // by command index; written before the consumers start

	leftOut []wire.LeftOut  // failed optional calls and missing shards, in order of failure
	errors  job.ErrorBudget // for their errors
	wanted  job.ErrorBudget // for those of the commands that the caller gets, which the others must not crowd out
}

// A failure records that a command's result is a fallback or missing.
type failure struct {
	failed bool

	// Both are nil unless the result is missing.
	err  *rpcerr.Error // the error of the command's consumers
	root *rpcerr.Error // that of the consumers of the command where the failure began
}

// maxInputMessage limits the message of a failed input that the errors of its consumers repeat, in bytes.
const maxInputMessage = 1 << 10

// Init sets up a zero Fallbacks, and reports whether the request has an optional command.
func (f *Fallbacks) Init(j *job.Job) bool {
	p, commands := j.Plan, j.Request.Commands
	f.job = j
	if !hasOptional(commands) {
		return false
	}
	f.optional = make([]bool, len(commands))
	f.failures = make([]failure, len(commands))
	byLevel := make([][]int, p.Levels)
	for i := range p.Steps {
		byLevel[p.Steps[i].Level] = append(byLevel[p.Steps[i].Level], i)
	}
	for _, level := range slices.Backward(byLevel) { // visit consumers before their inputs
		for _, i := range level {
			used := p.Steps[i].Consumers
			hasRequiredUse := slices.ContainsFunc(used, func(by int) bool { return !f.optional[by] })
			needed := hasRequiredUse || f.isWanted(i) || len(p.Steps[i].Successors()) > 0
			f.optional[i] = commands[i].Optional() != nil || !needed
		}
	}
	p.SetFallbacks(f.failed)
	return true
}

func hasOptional(commands []wire.Command) bool {
	for i := range commands {
		if commands[i].Optional() != nil {
			return true
		}
	}
	return false
}

// isWanted reports whether the caller gets a command's result.
func (f *Fallbacks) isWanted(index int) bool {
	_, found := slices.BinarySearch(f.job.Plan.Results, index)
	return found
}

// Optional reports whether a command is optional.
func (f *Fallbacks) Optional(index int) bool { return len(f.optional) > 0 && f.optional[index] }

// failed reports whether a command's result is a fallback or missing.
func (f *Fallbacks) failed(index int) bool { return f.optional != nil && f.failures[index].failed }

// LeftOut returns the failed optional calls and the missing shards.
func (f *Fallbacks) LeftOut() []wire.LeftOut { return f.leftOut }

// Size returns the approximate size in bytes of the errors in LeftOut.
func (f *Fallbacks) Size() int64 { return f.errors.Used() + f.wanted.Used() }

// AddMissing lists the shards that the fan-out command index could not call. If it is optional and calls none,
// its empty list is a fallback.
func (f *Fallbacks) AddMissing(index int, missing []wire.LeftOut, called int) {
	for _, entry := range missing {
		entry.Error = f.errors.Fit(f.job.Env, entry.Error)
		f.leftOut = append(f.leftOut, entry)
	}
	if called == 0 && len(missing) > 0 && f.job.Request.Commands[index].Optional() != nil {
		f.failures[index].failed = true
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
	budget := &f.errors
	if r.parent == nil && f.isWanted(r.Index) {
		budget = &f.wanted
	}
	listed := budget.Fit(f.job.Env, o.Err)
	f.leftOut = append(f.leftOut, wire.LeftOut{Name: cmd.Name, Loc: o.Label, Error: listed})
	f.job.Node.Counters.Add(observe.Fallbacks, 1)
	if r.parent != nil {
		r.parent.failed[r.position] = true
	} else {
		f.failures[r.Index] = f.newFailure(r.Index, listed)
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

// newFailure returns the record of a command that failed with err. The error of a consumer names its own input and the
// command where the failure began, but none between them, or it would grow with the length of a chain.
func (f *Fallbacks) newFailure(index int, err *rpcerr.Error) failure {
	cmd := &f.job.Request.Commands[index]
	if cmd.Optional() != nil {
		return failure{failed: true}
	}
	if root := f.missingInput(index).root; root != nil && root.Code == err.Code {
		indirect := inputFailed(cmd.Name, root.Code, root.Message)
		indirect.Details = root.Details
		return failure{failed: true, err: indirect, root: root}
	}
	root := apperr.Carrying(inputFailed(cmd.Name, err.Code, rpcerr.Shorten(err.Message, maxInputMessage)), err)
	return failure{failed: true, err: root, root: root}
}

func inputFailed(name string, code rpcerr.Code, message string) *rpcerr.Error {
	return rpcerr.New(code, rpcerr.ExecutedNo, "input %q failed: %s", name, message)
}

// MissingInput returns an error if one of a command's inputs failed without a fallback.
func (f *Fallbacks) MissingInput(index int) *rpcerr.Error { return f.missingInput(index).err }

// missingInput returns the failure of a command's first input that has no result, or the zero value.
func (f *Fallbacks) missingInput(index int) failure {
	if f.optional == nil {
		return failure{}
	}
	for _, input := range f.job.Plan.Steps[index].Inputs {
		if f.failures[input].err != nil {
			return f.failures[input]
		}
	}
	return failure{}
}

// inputError returns the error for the consumers of a command that failed without a fallback, or nil.
func (f *Fallbacks) inputError(input int) *rpcerr.Error {
	if f.optional == nil {
		return nil
	}
	return f.failures[input].err
}
