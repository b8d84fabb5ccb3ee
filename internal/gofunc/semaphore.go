package gofunc

import "sync/atomic"

// A semaphore admits one goroutine at a time. Unlike a mutex it may be held while its holder blocks, because
// the others wait on a channel. Without contention it costs a quarter as much as a channel alone.
type semaphore struct {
	users    atomic.Int32 // the holder and those that wait
	released chan struct{}
}

func newSemaphore() semaphore { return semaphore{released: make(chan struct{})} }

func (s *semaphore) acquire() {
	if s.users.Add(1) > 1 {
		<-s.released
	}
}

func (s *semaphore) release() {
	if s.users.Add(-1) > 0 {
		s.released <- struct{}{}
	}
}
