package engine

import (
	"context"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/poison"
)

// A task runs one command, or one element of a fan-out. It is a state machine with no goroutine of its own:
// it advances on whichever goroutine has work for it, and is suspended while another node runs the command.
// It moves to a pooled goroutine only for a step that may block.
type task struct {
	outcome
	exec    *Execution
	ctx     context.Context
	step    step
	carrier carrier
	waits   bool   // the task's caller waits for it, so it is never suspended
	private bool   // see [Execution.Private]
	flight  flight // while suspended, and until the response is handled

	endTrace func(error)        // may be nil
	cancel   context.CancelFunc // of an optional command's timeout; may be nil

	// The command is dispatched again after throttling, or after a lost input was recomputed.
	previous error // the failure of earlier dispatches
	lost     losses

	// The current dispatch.
	call        *callState
	reservation *admission.Reservation // for the result of a graph's command
	waiter      *routeWaiter           // nil until the command waits for a route
	history     history
	attempt     attempt
	chain       []chainedCommand

	firstCall callState // memory for the first dispatch
}

// A step is a state of a task. Each has a method of the same name that returns the next one.
type step uint8

const (
	stepStart step = iota
	stepExpand
	stepPrepare
	stepAwaitQuota
	stepRoute
	stepAwaitRoute
	stepAttempt
	stepSend
	stepForward
	stepReceive
	stepRecover
	stepEnd
	stepDone
)

// A carrier describes the goroutine that advances a task. The zero value is a goroutine that may block.
type carrier struct {
	// reader is the link whose read goroutine this is, or nil. Its watchdog limits the damage of application
	// code that turns out to be slow.
	reader *link.Link

	// shared is set if the scheduler has other commands to start. They must not wait for application code.
	shared bool
}

// Work advances t, and then the commands that the scheduler leaves to this goroutine.
func (t *task) Work() {
	for t != nil && t.advance() {
		t = t.exec.taskEnded(t)
	}
}

// advance runs steps until the task is done, or until another goroutine will continue it. It reports
// whether it is done. If not, the caller must not use t again.
func (t *task) advance() (done bool) {
	returned := false
	defer func() {
		if !returned {
			t.abortAfterGoexit()
		}
	}()
	done = t.runSteps()
	returned = true
	return done
}

func (t *task) runSteps() (done bool) {
	for t.step != stepDone {
		if t.carrier != (carrier{}) && t.mayBlock() {
			t.moveToPool()
			return false
		}
		switch t.step {
		case stepStart:
			t.step = t.start()
		case stepExpand:
			t.step = stepDone
			t.exec.expand(t.ctx, &t.outcome)
		case stepPrepare:
			t.step = t.prepare()
		case stepAwaitQuota:
			t.step = t.awaitQuota()
		case stepRoute:
			t.step = t.route()
		case stepAwaitRoute:
			t.step = t.awaitRoute()
		case stepAttempt:
			t.step = t.runAttempt()
		case stepSend:
			if t.send() {
				return false
			}
			t.step = stepForward
		case stepForward:
			t.step = t.forward()
		case stepReceive:
			t.step = t.receive()
		case stepRecover:
			t.step = t.recover()
		case stepEnd:
			t.step = stepDone
			t.end()
		}
	}
	return true
}

// mayBlock reports whether the next step could delay the other work of a borrowed goroutine.
func (t *task) mayBlock() bool {
	e, shared := t.exec, t.carrier.shared
	switch t.step {
	case stepStart:
		return shared && e.hasStartHooks()
	case stepPrepare, stepRoute, stepSend, stepReceive: // HandleResponse chose the goroutine for stepReceive
		return false
	case stepAttempt:
		offer := t.attempt.choice.Target.Value
		switch {
		case t.attempt.hedgeAfter > 0:
			return true
		case offer == nil:
			return !shared && !e.engine.forwardsInline()
		}
		return shared || t.call.splices != nil || t.call.abandonable || t.carrier.reader.Stalled() ||
			!offer.Fn.Inlinable(e.alone)
	case stepEnd:
		return shared
	}
	return true
}

// moveToPool continues the task on a pooled goroutine.
func (t *task) moveToPool() {
	if t.carrier = (carrier{}); t.step == stepAttempt {
		// Count it at once. Otherwise the rest of a burst would be routed as if its target were idle.
		t.attempt.queued = true
		t.attempt.choice.Target.Node.AddInFlight(1)
	}
	t.exec.engine.admission.Go(t)
}

// abortAfterGoexit fails a task whose goroutine is exiting, because a function or hook called
// runtime.Goexit.
func (t *task) abortAfterGoexit() {
	t.endDispatch()
	t.err, t.call = t.exec.goexitError(t.index), nil
	t.step = max(t.step, stepEnd)
	if t.waits {
		t.runSteps()
	} else {
		t.moveToPool()
	}
}

// newTask returns the task for a command or an element of a graph.
func (e *Execution) newTask(ctx context.Context, in *intermediate) *task {
	t, ok := e.engine.tasks.Get().(*task)
	if !ok {
		t = new(task)
	}
	t.exec, t.ctx, t.previous = e, ctx, in.lostAttempt
	if e.initOutcome(&t.outcome, in); t.isFanOut() {
		t.step = stepExpand
	}
	return t
}

// recycle returns a finished task of a graph to the pool if nothing can refer to it any more; see
// [Execution.Confined].
func (t *task) recycle() {
	if eng := t.exec.engine; eng.node.Options.Invoker == nil {
		*t = task{}
		poison.Put(&eng.tasks, t)
	}
}

// hasStartHooks reports whether application code may run before a command is sent to another node.
func (j *job) hasStartHooks() bool {
	return j.node.Options.Tracer != nil || j.checksEntry() || j.reportsStarts()
}
