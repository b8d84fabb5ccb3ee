// Package tiny has one of each kind of code that needs care. A comment gives the outcomes of the faults in its line.
package tiny

import "sync"

var Ready = start()

func start() (ready bool) {
	ready = true // caught
	return ready
}

// Only the second test that uses it checks it.
var Cached = sync.OnceValue(func() (n int) {
	n = 7 // caught
	return n
})

func Clamp[T int | float64](v, limit T) T {
	if v > limit && limit > 0 { // caught unreached caught
		return limit
	}
	return v
}

var calls int

func Count() {
	calls++ // survived
}

func Unused() {
	calls = 0 // unreached
}

func ForBrokenTest() {
	calls-- // unreached
}

func ForSubprocess() (status int) {
	status = 3 // caught
	return status
}

func ForOtherSuite() (n int) {
	n++ // caught
	return n
}

func Wait() {
	done := make(chan int)
	close(done) // caught
	<-done      // survived
}
