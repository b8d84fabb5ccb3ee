package outlier

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"
)

const ms = time.Millisecond

// A pair is a provider and its alternative, which has had a hundred good calls of 10 ms.
type pair struct {
	subject, alternative Provider
	now                  int64
}

func newProvider() Provider { return Provider{new(Process), new(Function)} }

func newPair() *pair {
	p := &pair{subject: newProvider(), alternative: newProvider(), now: int64(time.Hour)}
	p.warmUp()
	return p
}

func (p *pair) clock() int64         { return p.now }
func (p *pair) pass(d time.Duration) { p.now += int64(d) }

// swapped runs f with the alternative as the subject.
func (p *pair) swapped(f func()) {
	p.subject, p.alternative = p.alternative, p.subject
	f()
	p.subject, p.alternative = p.alternative, p.subject
}

func (p *pair) warmUp() {
	p.swapped(func() { p.calls(100, 10*ms, Succeeded) })
	p.calls(100, 10*ms, Succeeded)
}

func (p *pair) begin() *Call {
	p.pass(1)
	c := new(Call)
	if p.alternative == (Provider{}) {
		c.BeginAlone(p.subject, p.clock)
	} else {
		c.Begin(p.subject, Options{Alternative: p.alternative}, p.now)
	}
	return c
}

func (p *pair) calls(n int, d time.Duration, outcome Outcome) {
	for range n {
		c := p.begin()
		p.pass(d)
		c.End(p.now, d, outcome)
	}
}

// state returns that of the subject once enough calls have passed over it.
func (p *pair) state() HealthState {
	for range probeAfter {
		p.subject.HealthState(p.now)
	}
	return p.subject.HealthState(p.now)
}

// awaitProbe returns how long it takes until a probe is due. The alternative keeps having good calls.
func (p *pair) awaitProbe() (waited time.Duration) {
	for ; p.state() == Ejected && waited < time.Hour; waited += 10 * ms {
		p.swapped(func() { p.calls(1, 10*ms, Succeeded) })
	}
	return waited
}

func (p *pair) want(t *testing.T, when string, want HealthState) {
	t.Helper()
	if got := p.state(); got != want {
		t.Fatalf("%s: the state is %d, want %d", when, got, want)
	}
}

func TestWhatIsBad(t *testing.T) {
	for name, row := range map[string]struct {
		duration time.Duration
		outcome  Outcome
		bad      bool
	}{
		"a failure":                 {0, Failed, true},
		"a slow success":            {40 * ms, Succeeded, true},
		"a somewhat slow success":   {30 * ms, Succeeded, false},
		"a late timeout":            {11 * ms, Interrupted, true},
		"a timeout that none meets": {10 * ms, Interrupted, false},
		"a rejection":               {0, Inconclusive, false},
		"no connection":             {0, Unreachable, true},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair()
			p.calls(2, row.duration, row.outcome)
			p.want(t, "after two", Healthy)
			p.calls(1, row.duration, row.outcome)
			if got := p.state(); (got == Ejected) != row.bad {
				t.Errorf("the state after three is %d", got)
			}
		})
	}
}

func TestHangIsFoundByFurtherCalls(t *testing.T) {
	p := newPair()
	hung := []*Call{p.begin(), p.begin(), p.begin()}
	p.pass(30 * ms)
	p.begin()
	p.want(t, "before they are overdue", Healthy)
	p.pass(10 * ms)
	p.begin()
	if waited := p.awaitProbe(); waited < staleAfter-time.Second || waited > staleAfter {
		t.Errorf("a probe after %v although no call has ended", waited)
	}
	p.begin()
	p.want(t, "during the probe", Ejected)
	hung[0].End(p.now, time.Minute, Interrupted)
	if waited := p.awaitProbe(); waited > maxPause {
		t.Errorf("a probe after %v although a call has ended", waited)
	}
}

func TestPausesGrowAndAreForgotten(t *testing.T) {
	p := newPair()
	p.calls(3, 0, Failed)
	var pauses []time.Duration
	for range 10 {
		pauses = append(pauses, p.awaitProbe())
		p.calls(1, 0, Failed)
	}
	if pauses[0] != minPause || pauses[9] != maxPause || !slices.IsSorted(pauses) {
		t.Errorf("pauses: %v", pauses)
	}
	for _, row := range []struct {
		good int
		want time.Duration
	}{{probation / 2, maxPause}, {probation + 1, minPause}} {
		p.awaitProbe()
		p.calls(row.good, 10*ms, Succeeded)
		p.want(t, "after a good probe", Healthy)
		p.calls(3, 0, Failed)
		if got := p.awaitProbe(); got != row.want {
			t.Errorf("after %d good calls it pauses for %v, want %v", row.good, got, row.want)
		}
	}
}

func TestOnlyProbeReadmits(t *testing.T) {
	p := newPair()
	earlier := p.begin()
	p.calls(3, 0, Failed)
	earlier.End(p.now, ms, Succeeded)
	p.want(t, "after an earlier call has succeeded", Ejected)
	p.awaitProbe()
	p.calls(1, 0, Inconclusive)
	p.want(t, "after a probe that did not run", Probing)
	p.calls(1, ms, Succeeded)
	p.want(t, "after a good probe", Healthy)
}

func TestEjectionEndsIfAlternativeIsNoBetter(t *testing.T) {
	p := newPair()
	p.calls(3, 0, Failed)
	p.swapped(func() { p.calls(3, 0, Failed) })
	p.want(t, "when both fail", Healthy)
}

func TestBrokenProviderIsNotExcused(t *testing.T) {
	p := newPair()
	p.calls(50, 0, Failed)
	good := p.alternative
	p.swapped(func() { p.calls(12, 0, Failed) })
	p.want(t, "after a burst of bad input at the alternative", Ejected)

	p.alternative = newProvider()
	p.swapped(func() { p.calls(50, 0, Failed) })
	p.calls(1, 0, Failed)
	p.alternative = good
	p.want(t, "after a call compared with another broken provider", Ejected)
}

func TestCommonFailuresRarelyEject(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, share := range []float64{0.01, 0.05, 0.2, 0.5, 1} {
		p := newPair()
		const calls = 100_000
		ejected := 0
		for range calls {
			p.subject, p.alternative = p.alternative, p.subject
			switch {
			case p.subject.HealthState(p.now) == Ejected:
				ejected++
			case random.Float64() < share:
				p.calls(1, 10*ms, Failed)
			default:
				p.calls(1, time.Duration(random.ExpFloat64()*float64(10*ms)), Succeeded)
			}
		}
		if ejected > calls/50 {
			t.Errorf("with %v of the input bad, %d of %d calls found a provider ejected", share, ejected, calls)
		}
	}
}

func TestProcessNeedsSeveralFunctions(t *testing.T) {
	p := newPair()
	bystander := Provider{p.subject.Process, new(Function)}
	p.calls(20, 0, Failed)
	if bystander.HealthState(p.now) != Healthy {
		t.Fatal("one function has ejected another")
	}
	for range 2 {
		p.subject.Function = new(Function)
		p.calls(1, 0, Failed)
	}
	if bystander.HealthState(p.now) != Ejected || bystander.Process.Reachability(p.now) != Healthy {
		t.Error("three failing functions must eject a fourth, and move no key")
	}
}

func TestCallWithoutAlternativeShowsOnlyReachability(t *testing.T) {
	p := newPair()
	p.alternative = Provider{}
	p.calls(50, 0, Failed)
	p.want(t, "after failures", Healthy)
	p.calls(3, 0, Unreachable)
	if p.subject.Process.Reachability(p.now) != Ejected {
		t.Error("it counts as reachable")
	}
	p.pass(minPause)
	p.calls(1, 0, Failed)
	p.want(t, "after a response", Healthy)
}

func TestStreamIsJudgedByItsFirstItem(t *testing.T) {
	p := newPair()
	for _, row := range []struct {
		end  Outcome
		want HealthState
	}{{Succeeded, Healthy}, {Inconclusive, Healthy}, {Failed, Ejected}} {
		var streams []*Call
		for range 3 {
			streams = append(streams, p.begin())
			streams[len(streams)-1].Respond(p.now + int64(10*ms))
		}
		p.pass(time.Second)
		for _, c := range streams {
			c.End(p.now, time.Second, row.end)
		}
		p.want(t, "after long streams", row.want)
	}
	if baseline := p.subject.Function.BaselineLatency(); baseline != 10*ms {
		t.Errorf("the baseline latency is %v, want 10ms", baseline)
	}
}

func TestOneLongCallIsNotBaselineLatency(t *testing.T) {
	p := newPair()
	for _, want := range []time.Duration{10 * ms, time.Second} {
		p.calls(1, time.Second, Succeeded)
		if got := p.subject.Function.BaselineLatency(); got != want {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

func TestSlowStart(t *testing.T) {
	p := newPair()
	fresh := newProvider()
	fresh.Function.Init(p.now, nil)
	weights := []float64{fresh.Weight(p.now), fresh.Weight(p.now + int64(slowStart/2)), fresh.Weight(p.now + int64(slowStart))}
	if !slices.Equal(weights, []float64{8, 5, 1}) {
		t.Errorf("a new provider has the weights %v", weights)
	}
	for _, row := range []struct {
		probes      int
		least, most float64
	}{{0, 1, 1.1}, {8, 8, 8}} {
		p.calls(3, 0, Failed)
		for range row.probes {
			p.awaitProbe()
			p.calls(1, 0, Failed)
		}
		p.awaitProbe()
		p.calls(1, 10*ms, Succeeded)
		if got := p.subject.Weight(p.now); got < row.least || got > row.most {
			t.Errorf("after %d failed probes, the weight is %v", row.probes, got)
		}
	}
}

func TestEjectedIsAlwaysProbedAndReadmitted(t *testing.T) {
	outcomes := rapid.SampledFrom([]Outcome{Inconclusive, Succeeded, Failed, Failed, Interrupted, Unreachable})
	rapid.Check(t, func(t *rapid.T) {
		p := newPair()
		functions := []*Function{p.subject.Function, new(Function)}
		for range rapid.IntRange(1, 50).Draw(t, "calls") {
			p.subject.Function = rapid.SampledFrom(functions).Draw(t, "function")
			c := p.begin()
			duration := time.Duration(rapid.Int64Range(0, int64(time.Second)).Draw(t, "duration"))
			if p.pass(duration); rapid.IntRange(0, 4).Draw(t, "ends") > 0 {
				c.End(p.now, duration, outcomes.Draw(t, "outcome"))
			}
		}
		p.pass(2 * time.Second)
		p.calls(1, 0, Inconclusive) // finds those that hang
		if waited := p.awaitProbe(); waited > staleAfter+time.Second {
			t.Fatalf("the next probe comes after %v", waited)
		}
		p.calls(1, ms, Succeeded)
		if p.subject.MayBeEjected() || p.subject.Process.unreachable.Load() {
			t.Fatal("a good probe has not readmitted it")
		}
	})
}

func TestConcurrentCallsLeaveNothingBehind(t *testing.T) {
	providers := [2]Provider{newProvider(), newProvider()}
	start := time.Now()
	clock := func() int64 { return int64(time.Since(start)) + 1 }
	var callers sync.WaitGroup
	for i := range 8 {
		callers.Go(func() {
			for range 1000 {
				var c Call
				own := providers[i%2]
				own.HealthState(clock())
				c.Begin(own, Options{Alternative: providers[1-i%2]}, clock())
				c.End(clock(), ms, Outcome(rand.IntN(5)))
			}
		})
	}
	callers.Wait()
	for _, p := range providers {
		if n := len(p.Process.watched.calls); n > 0 {
			t.Errorf("%d calls are still watched", n)
		}
	}
}

func TestInterruptedStreamCountsIfAlternativesFinish(t *testing.T) {
	for _, finish := range []bool{true, false} {
		p := newPair()
		if !finish {
			p.alternative.Function.ensureHistory().completedAt.Store(0)
		}
		streams := []*Call{p.begin(), p.begin(), p.begin()}
		for _, c := range streams {
			c.Respond(p.now)
		}
		for _, c := range streams {
			c.End(p.now, time.Second, Interrupted)
		}
		if got := p.state() == Ejected; got != finish {
			t.Errorf("the alternative's streams finish: %v; ejected: %v", finish, got)
		}
	}
}

func TestNewProviderMayBeSlowButNotHang(t *testing.T) {
	withNewSubject := func() *pair {
		p := newPair()
		p.subject = newProvider()
		p.subject.Function.Init(p.now, nil)
		p.calls(50, 200*ms, Succeeded)
		p.want(t, "while it warms up", Healthy)
		return p
	}
	p := withNewSubject()
	for range 4 {
		p.begin()
		p.pass(time.Second)
	}
	p.want(t, "when its calls hang", Ejected)

	p = withNewSubject()
	p.pass(warmUp)
	p.calls(warmUpCalls, 10*ms, Succeeded)
	p.warmUp()
	p.calls(3, 200*ms, Succeeded)
	p.want(t, "after the warm-up", Ejected)
}

func TestQueueIsNoHang(t *testing.T) {
	p := newPair()
	queue := make([]Call, 20)
	for i := range queue {
		queue[i].Begin(p.subject, Options{Alternative: p.alternative, Crowded: true}, p.now)
	}
	start := p.now
	for i := range queue[:15] {
		p.pass(10 * ms)
		queue[i].End(p.now, time.Duration(p.now-start), Succeeded)
	}
	p.want(t, "while its calls succeed", Healthy)
	p.pass(40 * ms)
	p.begin()
	p.want(t, "once they have stopped", Ejected)
}

func TestFailingStaysEjectedBesideSlow(t *testing.T) {
	p := newPair()
	p.calls(3, 0, Failed)
	p.swapped(func() { p.calls(50, time.Second, Succeeded) })
	if p.state() == Healthy {
		t.Error("it is back")
	}
}

func TestSlowProviderGetsOneMoreWarmUp(t *testing.T) {
	p := newPair()
	callsIn := func(d time.Duration) (calls int) {
		for end := p.now + int64(d); p.now < end; calls++ {
			p.awaitProbe()
			p.calls(1, 200*ms, Succeeded)
		}
		return calls
	}
	if got := callsIn(rewarmAfter); got > 15 {
		t.Errorf("at first it had %d calls, want only probes", got)
	}
	if got := callsIn(warmUp + time.Minute); got < 1000 {
		t.Errorf("then it had %d calls, want a warm-up", got)
	}
	if got := callsIn(2 * warmUp); got > 60 {
		t.Errorf("after the warm-up it had %d calls, want only probes", got)
	}
}

// The only call of the alternative was late, as a first call is if it has to connect.
func TestHangBesideALateAlternative(t *testing.T) {
	for name, test := range map[string]struct {
		alternative, subject Outcome
		ejected              bool
	}{
		"only the subject times out": {Succeeded, Interrupted, true},
		"both are late":              {Succeeded, Succeeded, false},
		"both time out":              {Interrupted, Interrupted, false},
	} {
		p := &pair{subject: newProvider(), alternative: newProvider(), now: int64(time.Hour)}
		p.calls(20, 10*ms, Succeeded)
		p.swapped(func() { p.calls(1, 200*ms, test.alternative) })
		p.calls(8, time.Second, test.subject)
		if got := p.subject.IsEjected(p.now); got != test.ejected {
			t.Errorf("%s: ejected: %v, want %v", name, got, test.ejected)
		}
	}
}
