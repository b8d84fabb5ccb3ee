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

// Fallbacks tracks the optional commands of a request, and what its response leaves out. An optional command that fails
// or times out does not fail its request, unless the request's own time is up or RequireShards is not met. There are
// two kinds:
//
//   - An explicitly optional command has a fallback value from the caller, which replaces its result.
//   - A command is implicitly optional if all its consumers are optional, the caller does not get its result, and no
//     command is ordered after it. It has no fallback, so its result is missing and its consumers fail too.
//
// For example, in the graph a -> b -> c, suppose that only c has a fallback. If a fails, then b and c fail without
// running, and the caller gets the fallback of c. The response lists all three commands as left out.
type Fallbacks struct {
	job *job.Job

	// optional and failures have one entry per command, or are nil if no command is optional. A command's failure is
	// written before its consumers start, so they read it without a lock.
	optional []bool
	failures []failure

	// leftOut lists the failed optional calls and the missing shards, in order of failure.
	leftOut []wire.LeftOut

	// Two budgets limit the size of the errors in leftOut. The commands whose results the caller requested have their
	// own, so that other errors cannot crowd theirs out.
	otherErrors     job.ErrorBudget
	requestedErrors job.ErrorBudget
}

// A failure records that a command's result is a fallback or missing.
type failure struct {
	failed bool

	// err and root are nil unless the result is missing.
	err  *rpcerr.Error // the error with which the command's consumers fail
	root *rpcerr.Error // the err field of the command where the failure began
}

// maxInputMessage limits the message of a failed input that the errors of its consumers repeat, in bytes.
const maxInputMessage = 1 << 10

// Init sets up a zero Fallbacks, and reports whether the request has an optional command.
func (f *Fallbacks) Init(j *job.Job) bool {
	p := j.Plan
	commands := j.Request.Commands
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
			consumers := p.Steps[i].Consumers
			hasRequiredUse := slices.ContainsFunc(consumers, func(consumer int) bool { return !f.optional[consumer] })
			needed := hasRequiredUse || f.isRequested(i) || len(p.Steps[i].Successors()) > 0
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

// isRequested reports whether the caller gets a command's result.
func (f *Fallbacks) isRequested(index int) bool {
	_, found := slices.BinarySearch(f.job.Plan.Results, index)
	return found
}

// Optional reports whether a command is optional, explicitly or implicitly.
func (f *Fallbacks) Optional(index int) bool { return len(f.optional) > 0 && f.optional[index] }

// failed reports whether a command's result is a fallback or missing.
func (f *Fallbacks) failed(index int) bool { return f.optional != nil && f.failures[index].failed }

// LeftOut returns the failed optional calls and the missing shards.
func (f *Fallbacks) LeftOut() []wire.LeftOut { return f.leftOut }

// Size returns the approximate size in bytes of the errors in LeftOut.
func (f *Fallbacks) Size() int64 { return f.otherErrors.Used() + f.requestedErrors.Used() }

// AddMissing lists the shards that the fan-out with the given index could not call. called is the number of shards that
// it does call. If all shards of an explicitly optional fan-out are missing, its empty list counts as a fallback.
func (f *Fallbacks) AddMissing(index int, missing []wire.LeftOut, called int) {
	for _, entry := range missing {
		entry.Error = f.otherErrors.Fit(f.job.Env, entry.Error)
		f.leftOut = append(f.leftOut, entry)
	}
	allMissing := called == 0 && len(missing) > 0
	if allMissing && f.job.Request.Commands[index].Optional() != nil {
		f.failures[index].failed = true
	}
}

// Apply turns the failure of an optional command or element into a success: it lists the error as left out, clears
// o.Err and sets o.Value to the fallback, if any. It does nothing once ctx, the request's context, is done.
func (f *Fallbacks) Apply(ctx context.Context, o *Outcome) {
	if o.Err == nil {
		return
	}
	r := cmp.Or(o.Record, new(Record)) // a single command has no record, and its index is 0
	if !f.Optional(r.Index) || !job.MayFallBack(ctx) {
		return
	}
	cmd := &f.job.Request.Commands[r.Index]
	budget := &f.otherErrors
	if r.parent == nil && f.isRequested(r.Index) {
		budget = &f.requestedErrors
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
	optional := cmd.Optional()
	if optional == nil {
		return // an implicitly optional command has no fallback
	}
	if r.parent == nil && cmd.FansOut() {
		// The fallback of a fan-out replaces single elements. A fan-out that failed as a whole yields an empty list.
		o.Value = codec.Raw(codec.JSON{}, []byte("[]"))
	} else {
		o.Value = optional.Fallback
	}
}

// newFailure returns the record of a command that failed with err. A consumer's error names the consumer's direct input
// and the command where the failure began. It omits the commands in between, or the message would grow with the depth
// of the graph.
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
	// Carrying keeps the registered errors of err, so that the consumers' errors match them too.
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
