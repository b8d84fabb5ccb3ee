package clientconn

import "testing"

func TestActivity(t *testing.T) {
	a := activity{resumed: make(chan struct{}, 1)}
	for range 2 {
		a.begin()
		a.begin()
		if len(a.resumed) != 1 {
			t.Fatal("the first call did not resume the probes")
		}
		<-a.resumed
		a.end()
		if a.pause() {
			t.Fatal("the probes paused during a call")
		}
		a.begin()
		a.end()
		a.end()
		if !a.pause() || len(a.resumed) != 0 {
			t.Fatal("the probes did not pause after the last call")
		}
	}
}
