package chaos_test

import (
	"fmt"
	"io"
	"slices"
	"sync"
	"time"
)

// ledger is where functions record that they run. It is safe for concurrent
// use.
type ledger struct {
	mu      sync.Mutex
	started map[string][]string // the nodes where a command was started, by its key
	running map[string]int      // how many executions of each command run now
	file    io.Writer           // if not nil, starts are written there, a line for each, and not kept
	keeper  *keeper             // retains what functions receive; may be nil
	crashes []time.Time         // when workers were killed
}

func newLedger() *ledger {
	return &ledger{started: make(map[string][]string), running: make(map[string]int)}
}

func (l *ledger) recordCrash() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.crashes = append(l.crashes, time.Now())
}

// crashesBetween counts the workers that were killed in a period.
func (l *ledger) crashesBetween(from, to time.Time) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, at := range l.crashes {
		if !at.Before(from) && !at.After(to) {
			n++
		}
	}
	return n
}

// begin records a start, and returns a function that records the end.
func (l *ledger) begin(key, node string) (end func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.file != nil {
		fmt.Fprintln(l.file, key, node)
	} else {
		l.started[key] = append(l.started[key], node)
	}
	l.running[key]++
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.running[key]--; l.running[key] == 0 {
			delete(l.running, key)
		}
	}
}

// starts returns the nodes on which a command was started, one for each start.
func (l *ledger) starts(key string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.started[key])
}

// repeats describes the commands that were started more than once.
func (l *ledger) repeats() (found []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, nodes := range l.started {
		if len(nodes) > 1 {
			found = append(found, fmt.Sprintf("%s ran at %v", key, nodes))
		}
	}
	slices.Sort(found)
	return found
}

// runs reports whether a command runs now.
func (l *ledger) runs(key string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.running[key] > 0
}

// busy returns the commands that run now.
func (l *ledger) busy() (left []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, n := range l.running {
		left = append(left, fmt.Sprintf("%s runs %d times", key, n))
	}
	slices.Sort(left)
	return left
}

// reset forgets all starts.
func (l *ledger) reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.started)
}

// total returns the number of all starts.
func (l *ledger) total() (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, nodes := range l.started {
		n += len(nodes)
	}
	return n
}
