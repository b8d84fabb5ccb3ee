package job

import (
	"maps"
	"sync/atomic"

	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// An ErrorBudget limits the total size of the errors that a request reports beside its results. A wide request can have
// so many that they would not fit a message, and one large error can recur in every command. The zero value is ready
// for concurrent use.
type ErrorBudget struct{ used atomic.Int64 }

const (
	// errorOverhead approximates the size in bytes of an error without its message and details.
	errorOverhead = 256

	// What an abridged error keeps.
	abridgedText    = 1 << 10 // bytes of its message, and of each detail
	abridgedDetails = 8
)

// ReportLimit returns how many bytes a request may spend on text that it repeats for each command or element.
func (env *Env) ReportLimit() int64 { return max(env.Node.Config.MaxMessageBytes/8, 64<<10) }

// Used returns the approximate size in bytes of the errors that were charged.
func (b *ErrorBudget) Used() int64 { return b.used.Load() }

func (b *ErrorBudget) spent(env *Env) bool { return b.Used() > env.ReportLimit() }

// Fit returns what to put in a response in place of err. Once the budget is spent, that has no message or details.
func (b *ErrorBudget) Fit(env *Env, err *rpcerr.Error) *rpcerr.Error {
	if b.spent(env) {
		b.used.Add(errorOverhead)
		return err.Omitted()
	}
	return b.Abridge(env, err)
}

// Abridge returns err, or a short form if the budget is spent or err could crowd the results out of a message.
func (b *ErrorBudget) Abridge(env *Env, err *rpcerr.Error) *rpcerr.Error {
	if b.spent(env) {
		return abridged(err)
	}
	size := sizeOf(err)
	if size > env.Node.Config.MaxMessageBytes/2 {
		err = abridged(err)
		size = sizeOf(err)
	}
	if before := b.used.Add(size) - size; before > env.ReportLimit() { // other errors have spent it meanwhile
		b.used.Add(-size)
		return abridged(err)
	}
	return err
}

func sizeOf(err *rpcerr.Error) int64 {
	return int64(len(err.Message)+wire.DetailsSize(err.Details)) + errorOverhead
}

// abridged returns err with the start of its message, and only such details as are small without measuring them.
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
