package dataflow

import (
	"cmp"
	"context"
	"slices"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/wire"
)

// Fallbacks tracks the optional commands of a request, and what its response leaves out. If an optional command fails or
// times out, the caller's fallback value replaces its result, unless the request's own time is up or RequireShards is not met.
type Fallbacks struct {
	job *job.Job

	// replaced reports for each command whether its result is a fallback. It is nil if no command is optional. An entry is
	// written before the command's consumers start, so they read it without a lock.
	replaced []bool

	// leftOut lists the failed optional calls and the missing shards, in order of failure.
	leftOut []wire.LeftOut

	// Two budgets limit the size of the errors in leftOut. The commands whose results the caller requested have their
	// own, so that other errors cannot crowd theirs out.
	otherErrors     job.ErrorBudget
	requestedErrors job.ErrorBudget
}

// Init sets up a zero Fallbacks, and reports whether the request has an optional command.
func (f *Fallbacks) Init(j *job.Job) bool {
	f.job = j
	if !hasOptional(j.Request.Commands) {
		return false
	}
	f.replaced = make([]bool, len(j.Request.Commands))
	j.Plan.SetFallbacks(f.failed)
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

// failed reports whether a command's result is a fallback.
func (f *Fallbacks) failed(index int) bool { return len(f.replaced) > 0 && f.replaced[index] }

// LeftOut returns the failed optional calls and the missing shards.
func (f *Fallbacks) LeftOut() []wire.LeftOut { return f.leftOut }

// Size returns the approximate size in bytes of the errors in LeftOut.
func (f *Fallbacks) Size() int64 { return f.otherErrors.Used() + f.requestedErrors.Used() }

// AddMissing lists the shards that the fan-out with the given index could not call. called is the number of shards that
// it does call. If all shards of an optional fan-out are missing, its empty list counts as a fallback.
func (f *Fallbacks) AddMissing(index int, missing []wire.LeftOut, called int) {
	for _, entry := range missing {
		entry.Error = f.otherErrors.Fit(f.job.Env, entry.Error)
		f.leftOut = append(f.leftOut, entry)
	}
	allMissing := called == 0 && len(missing) > 0
	if allMissing && f.job.Request.Commands[index].Optional() != nil {
		f.replaced[index] = true
	}
}

// Apply turns the failure of an optional command or element into a success: it lists the error as left out, clears
// o.Err and sets o.Value to the fallback. It does nothing once ctx, the request's context, is done.
func (f *Fallbacks) Apply(ctx context.Context, o *Outcome) {
	if o.Err == nil {
		return
	}
	r := cmp.Or(o.Record, new(Record)) // a single command has no record, and its index is 0
	cmd := &f.job.Request.Commands[r.Index]
	if cmd.Optional() == nil || !job.MayFallBack(ctx) {
		return
	}
	budget := &f.otherErrors
	if r.parent == nil && f.isRequested(r.Index) {
		budget = &f.requestedErrors
	}
	f.leftOut = append(f.leftOut, wire.LeftOut{Name: cmd.Name, Loc: r.label(), Error: budget.Fit(f.job.Env, o.Err)})
	f.job.Node.Counters.Add(observe.Fallbacks, 1)
	o.Err = nil
	o.Value = cmd.Optional().Fallback
	if r.parent != nil {
		r.parent.failed[r.position] = true
		return
	}
	f.replaced[r.Index] = true
	if cmd.FansOut() { // its fallback replaces single elements
		o.Value = codec.Raw(codec.JSON{}, []byte("[]"))
	}
}
