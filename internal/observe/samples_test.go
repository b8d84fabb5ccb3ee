package observe

import "testing"

func TestBusyFunctionIsSampledEvenly(t *testing.T) {
	const calls = 100_000
	var s Samples
	running := make([]Selection, calls/10) // many begin before the first ends
	for first := 0; first < calls; first += len(running) {
		for i := range running {
			running[i] = s.Select("busy")
		}
		for i, call := range running {
			call.Add(&Sample{Items: int64(first + i)})
		}
	}
	s.Select("rare").Add(new(Sample))
	taken := s.Take()
	busy := taken["busy"]
	if len(busy.Samples) > maxSamples || busy.Calls < calls/3 || busy.Calls > 3*calls || taken["rare"].Calls != 1 {
		t.Errorf("%d samples stand for %d calls, and the rare function has %d", len(busy.Samples), busy.Calls, taken["rare"].Calls)
	}
	if middle := busy.Samples[len(busy.Samples)/2].Items; middle < calls/10 || middle > calls*9/10 {
		t.Errorf("the middle sample is call %d of %d", middle, calls)
	}
	if !s.Select("busy").Wanted() {
		t.Error("the next batch starts at a reduced rate")
	}
}
