package simnet

import (
	"sync"
	"time"
)

// An alarm calls ring, with mu held, at the earliest time for which it has been set.
type alarm struct {
	mu    *sync.Mutex
	ring  func()
	timer *time.Timer
	due   time.Time // zero if it is not set
}

// set needs a.mu.
func (a *alarm) set(t time.Time) {
	if !a.due.IsZero() && !t.Before(a.due) {
		return
	}
	a.due = t
	if a.timer != nil {
		a.timer.Reset(time.Until(t))
		return
	}
	a.timer = time.AfterFunc(time.Until(t), func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.due = time.Time{}
		a.ring()
	})
}

// A waiter is the reading or the writing side of a pipe. Its methods need the lock that init was given.
type waiter struct {
	cond     sync.Cond
	alarm    alarm
	deadline time.Time // zero if there is none
}

func (w *waiter) init(mu *sync.Mutex) {
	w.cond.L = mu
	w.alarm = alarm{mu: mu, ring: w.cond.Broadcast}
}

// wait returns at the deadline, after a wakeup, or earlier.
func (w *waiter) wait() {
	if !w.deadline.IsZero() {
		w.alarm.set(w.deadline)
	}
	w.cond.Wait()
}

func (w *waiter) wakeAt(t time.Time) {
	if t.After(time.Now()) {
		w.alarm.set(t)
	} else {
		w.cond.Broadcast()
	}
}

func (w *waiter) setDeadline(t time.Time) {
	w.deadline = t
	w.cond.Broadcast()
}

func (w *waiter) isLate() bool { return !w.deadline.IsZero() && !time.Now().Before(w.deadline) }
