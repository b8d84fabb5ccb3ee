package job

import (
	"maps"
	"sync/atomic"

	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// An ErrorBudget limits the total size of the errors that a request reports in addition to its results, such as the
// errors of optional commands. A wide request can have too many errors to fit a message, and one large error can recur
// in every command.
//
// Errors are reported in full until their total exceeds [Env.ReportLimit]. The budget is then spent: Abridge shortens
// further errors, and Fit drops their text altogether. The zero value is ready for concurrent use.
type ErrorBudget struct {
	used atomic.Int64

	// repeats counts the bytes of [rpcerr.DetailRepeats]. They have a separate limit, so that they displace no other error.
	repeats atomic.Int64
}

const (
	// errorOverhead approximates the size in bytes of an error without its message and details.
	errorOverhead = 256

	// abridgedText is the maximum size in bytes of an abridged error's message, and of each of its details.
	abridgedText = 1 << 10

	// abridgedDetails is the maximum number of details of an abridged error. An error with more loses them all.
	abridgedDetails = 8
)

// ReportLimit returns how many bytes a request may spend on text that it repeats for each command or element.
func (env *Env) ReportLimit() int64 { return max(env.Node.Config.MaxMessageBytes/8, 64<<10) }

// Used returns the approximate size in bytes of the errors that were charged.
func (b *ErrorBudget) Used() int64 { return b.used.Load() }

func (b *ErrorBudget) spent(env *Env) bool { return b.Used() > env.ReportLimit() }

// Fit returns the error to put in a response in place of err. It is like Abridge until the budget is spent. After that,
// only the code and the execution status of err remain.
func (b *ErrorBudget) Fit(env *Env, err *rpcerr.Error) *rpcerr.Error {
	if b.spent(env) {
		b.used.Add(errorOverhead)
		return err.Omitted()
	}
	return b.Abridge(env, err)
}

// Abridge returns err, and charges it to the budget. It returns a short form instead if the budget is spent, or if err
// would take more than half of a message and so could crowd out the results.
func (b *ErrorBudget) Abridge(env *Env, err *rpcerr.Error) *rpcerr.Error {
	repeatsLimit := env.Node.Config.MaxMessageBytes / 32
	first := err.WithoutRepeats()
	reported := b.charge(env, first)
	lacksOnlyRepeats := reported == first && first != err
	if lacksOnlyRepeats && b.repeats.Add(sizeOf(err)-sizeOf(first)) <= repeatsLimit {
		return err
	}
	return reported
}

// charge is Abridge for an error without repeats.
func (b *ErrorBudget) charge(env *Env, err *rpcerr.Error) *rpcerr.Error {
	if b.spent(env) {
		return abridged(err)
	}
	size := sizeOf(err)
	if size > env.Node.Config.MaxMessageBytes/2 {
		err = abridged(err)
		size = sizeOf(err)
	}
	usedBefore := b.used.Add(size) - size
	if usedBefore > env.ReportLimit() {
		// Concurrent errors have spent the budget since the check above.
		b.used.Add(-size)
		return abridged(err)
	}
	return err
}

func sizeOf(err *rpcerr.Error) int64 {
	return int64(len(err.Message)+wire.DetailsSize(err.Details)) + errorOverhead
}

// abridged returns a copy of err with the start of its message, and without its cause. Only booleans, numbers and short
// strings remain as details, because other values would have to be measured.
func abridged(err *rpcerr.Error) *rpcerr.Error {
	short := *err
	short.Message = rpcerr.Shorten(err.Message, abridgedText)
	short.Cause = nil
	short.Details = nil
	if len(err.Details) > abridgedDetails {
		return &short
	}
	short.Details = maps.Clone(err.Details)
	maps.DeleteFunc(short.Details, func(_ string, value any) bool {
		switch value := value.(type) {
		case bool, int, int64, float64:
			return false
		case string:
			return len(value) > abridgedText
		}
		return true
	})
	return &short
}
