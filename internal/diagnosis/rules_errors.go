package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/health"
)

// noProvider returns a problem for each cause for which shards have lost their last provider.
func (f *function) noProvider(s *Sample) []*Problem {
	byCause := make(map[string][]*shard)
	for _, shard := range f.shards {
		if cause := shard.loss.Cause; cause != "" {
			byCause[cause] = append(byCause[cause], shard)
		}
	}
	var problems []*Problem
	for _, cause := range slices.Sorted(maps.Keys(byCause)) {
		shards := byCause[cause]
		all := sum(shards)
		detail := sentences(lastProviders(shards), f.afterRestart(s, shards[0].loss))
		missed := f.latestUnroutable(s, shards)
		if all.Errors > 0 {
			detail = sentences(detail, rate(all.Errors)+" calls/s fail.", partialAnswers(all.Partial))
		} else if missed != nil {
			detail = sentences(detail, "A call failed "+age(s.Time.Sub(missed.Time))+" ago.")
		}
		p := f.problem(&finding{
			kind: NoProvider, predicate: "has no provider", shards: shards, detail: detail,
			critical: all.Errors > 0 || missed != nil || cause == died || cause == disconnected, // the other causes may be deliberate
		})
		p.Key = cause + ", " + p.Key
		problems = append(problems, p)
	}
	return problems
}

// latestUnroutable returns the latest call that has missed some lost shards, or nil. Calls may be too rare for the rates.
func (f *function) latestUnroutable(s *Sample, shards []*shard) *RecentError {
	lost := newShardSet(shards)
	for _, e := range f.errors {
		if e.isUnroutable() && lost.matches(e.Locs) && s.Time.Sub(e.Time) < min(RecentFor, shards[0].loss.Age) {
			return e
		}
	}
	return nil
}

// lastProviders says what became of the providers of shards that were lost for the same cause.
func lastProviders(shards []*shard) string {
	byNode := make(map[string]Loss)
	for _, s := range shards {
		byNode[s.loss.Node] = byNode[s.loss.Node].Merge(s.loss)
	}
	var events []string
	for _, loss := range byNode {
		events = append(events, loss.describe())
	}
	text := "Last provider: " + health.Abbreviate(events)
	if len(events) > 1 {
		text = "Last providers: " + health.Abbreviate(events)
	}
	if shards[0].loss.Cause == unregistered {
		text += ", or its worker stopped"
	}
	return text + "."
}

// afterRestart says what a node provides that has stopped, and is back without a shard. It may have a wrong loc or version.
func (f *function) afterRestart(s *Sample, loss Loss) string {
	isBack := func(n Node) bool { return n.Member.Name == loss.Node && n.Member.State == mpreg.MemberAlive }
	if loss.Cause == unregistered || loss.Cause == disconnected || !slices.ContainsFunc(s.Nodes, isBack) {
		return ""
	}
	var locs []string
	for _, p := range f.providers {
		if isBack(*p.node) {
			locs = append(locs, p.Locs...)
			locs = append(locs, p.node.Member.Resources...)
		}
	}
	if len(locs) == 0 {
		return loss.Node + " is back, but does not provide it."
	}
	return loss.Node + " is back, and provides it at " + health.Abbreviate(locs) + "."
}

func (l Loss) describe() string {
	node := cmp.Or(l.Node, "its node")
	switch l.Cause {
	case unregistered:
		return fmt.Sprintf("unregistered on %s %s ago", node, age(l.Age))
	case disconnected:
		return fmt.Sprintf("a worker on %s disconnected %s ago", node, age(l.Age))
	}
	return fmt.Sprintf("%s %s %s ago", node, l.Cause, age(l.Age))
}

func partialAnswers(perSecond float64) string {
	if perSecond == 0 {
		return ""
	}
	return rate(perSecond) + " calls/s are missing from partial answers."
}

// unroutable finds calls that reach no provider, although none is known to be lost.
func (f *function) unroutable(s *Sample) *Problem {
	shards := f.shardsWhere(func(s *shard) bool { return s.loss.Cause == "" && s.total.Unroutable > 0 })
	if len(shards) == 0 {
		return nil
	}
	errors := sum(shards).Unroutable
	found := &finding{
		kind: Unroutable, predicate: "is unroutable", shards: shards, quotes: (*RecentError).isUnroutable,
		critical: len(f.providers) > 0 && errors >= CriticalErrorShare*f.total.Calls(),
		detail:   rate(errors) + " calls/s find no provider.",
	}
	// The rates still cover the time before a provider returned. Errors go on if the owner of a key is silent.
	goesOn := func(e *RecentError) bool { return e.Code == mpreg.Unavailable && s.Time.Sub(e.Time) < time.Second }
	if f.total.Runs > 0 && f.provides(shards) && !slices.ContainsFunc(f.errors, goesOn) {
		found.predicate, found.critical = "was unroutable", false
		found.detail = fmt.Sprintf("It has a provider now. In the last %s, %s calls/s found none.", health.Duration(RateWindow), rate(errors))
	}
	return f.problem(found)
}

// failing finds errors of the function itself, even if retries hide them from callers.
func (f *function) failing(s *Sample) *Problem {
	all := &f.total
	// Calls that time out, and on older nodes those with invalid arguments, also count as failures where they ran.
	if all.ownErrors() == 0 && all.Failures <= 2*(all.TimedOut+all.Rejected) {
		return nil
	}
	faults := filter(f.errors, func(e *RecentError) bool { return e.isFault() && s.Time.Sub(e.Time) < RecentFor })
	worstNode, worstShard := f.worstShares(faults)
	nodes, worstNode := f.failingNodes(s, faults, worstNode)
	worst := max(worstNode, worstShard)
	if len(faults) > 0 || all.failsOften() {
		worst = max(worst, share(all.ownErrors(), all.Calls()))
	}
	if worst < ErrorShare {
		return nil
	}
	shards := f.affectedShards(func(x *Figures) bool { return x.failedShare() > worstShard/dilution })
	names := setOf(nodeNames(nodes))
	return f.problem(&finding{
		kind: Failing, predicate: "fails", shards: shards, nodes: nodes, critical: worst >= CriticalErrorShare,
		detail: sentences(failedThere(max(worstNode, worstShard), len(nodes) > 1 || len(shards) > 1), callersSee(all), f.ownSignature(nodes)),
		quotes: func(e *RecentError) bool {
			other := e.isTimeout() || e.Code == mpreg.NotFound || all.Rejected > 0 && e.isRejection()
			return !other && (len(names) == 0 || names[e.Node])
		},
	})
}

// A node or shard is named if it has at least 1/dilution of the worst share of failures. Others have background errors.
const dilution = 4

// failingNodes returns the nodes that fail, and their share of failed runs. A sample has few calls, so a fault that all nodes
// have may hit only one. Those that have just had the same fault count too, unless chance does not explain the difference.
func (f *function) failingNodes(s *Sample, faults []*RecentError, worst float64) ([]*Node, float64) {
	nodes := f.nodesWhere(func(x *Figures) bool { return x.failedShare() > worst/dilution })
	var named Figures
	for _, n := range nodes {
		named.Add(f.onNode[n])
	}
	names, codes := setOf(nodeNames(nodes)), make(map[mpreg.Code]bool)
	for _, e := range faults {
		codes[e.Code] = codes[e.Code] || names[e.Node]
	}
	peers := make(map[string]bool) // by name
	for _, e := range faults {
		peers[e.Node] = peers[e.Node] || codes[e.Code] && !names[e.Node] && s.Time.Sub(e.Time) < repairedAfter
	}
	pooled := named.failedRuns()
	for n, x := range f.onNode {
		if peers[n.Member.Name] && !named.failsMoreThan(x.unsuccessful()) {
			nodes = append(nodes, n)
			pooled = pooled.Plus(x.failedRuns())
		}
	}
	if pooled != named.failedRuns() {
		return nodes, pooled.Ratio()
	}
	return nodes, worst
}

// worstShares returns the largest shares of failed runs on a node and at a shard, unless chance explains them. faults are
// the recent errors that the function did not choose to return.
func (f *function) worstShares(faults []*RecentError) (ofNode, ofShard float64) {
	troubled := len(faults) > 0 || f.total.failsOften()
	for n, x := range f.onNode {
		hadFault := slices.ContainsFunc(faults, func(e *RecentError) bool { return e.Node == n.Member.Name })
		if hadFault || troubled && x.Failures*x.seconds > 1 || x.runsFailOften(&f.total) {
			ofNode = max(ofNode, x.failedShare())
		}
	}
	for _, s := range f.shards {
		if troubled || s.total.runsFailOften(&f.total) {
			ofShard = max(ofShard, s.total.failedShare())
		}
	}
	return ofNode, ofShard
}

func failedThere(worst float64, several bool) string {
	switch {
	case worst == 0:
		return ""
	case several:
		return "Up to " + percent(worst) + " of the calls there fail."
	}
	return percent(worst) + " of the calls there fail."
}

func callersSee(all *Figures) string {
	own := all.ownErrors()
	if own == 0 {
		return "Callers do not see these errors."
	}
	text := fmt.Sprintf("Callers see %s errors/s, %s of all its calls.", rate(own), percent(share(own, all.Calls())))
	if all.Unroutable+all.TimedOut+all.Rejected > 0 { // which may be the partial ones
		return text
	}
	return sentences(text, partialAnswers(all.Partial))
}

func (f *function) timedOut() *Problem {
	found := f.callerErrors(func(x *Figures) float64 { return x.TimedOut })
	if found == nil {
		return nil
	}
	found.kind, found.predicate, found.quotes = TimedOut, "times out", (*RecentError).isTimeout
	found.detail = sentences(found.detail, f.latestTimeout(), f.unsuccessfulNodes())
	return f.problem(found)
}

// unsuccessfulNodes names the providers that complete far fewer of their calls than the others. Callers count timeouts, but
// not where they happen.
func (f *function) unsuccessfulNodes() string {
	nodes := f.nodesWhere(func(x *Figures) bool {
		others := f.total.unsuccessful().Minus(x.unsuccessful())
		return x.unsuccessful().Exceeds(others) && x.unsuccessful().Ratio() > dilution*others.Ratio()
	})
	if len(nodes) == 0 {
		return ""
	}
	return "Its calls fail mostly" + after("on", nodeNames(nodes)) + "."
}

// latestTimeout says how long a caller has waited, which tells a short timeout from a slow function.
func (f *function) latestTimeout() string {
	latest := slices.IndexFunc(f.errors, func(e *RecentError) bool { return e.isTimeout() && e.took > 0 })
	if latest < 0 {
		return ""
	}
	text := "The latest timed out after " + health.Duration(f.errors[latest].took)
	if usual := f.total.usual(); usual > 0 {
		text += ", and a call usually takes " + health.Duration(usual)
	}
	return text + "."
}

func (f *function) rejected() *Problem {
	found := f.callerErrors(func(x *Figures) float64 { return x.Rejected })
	if found == nil {
		return nil
	}
	found.kind, found.predicate, found.quotes = Rejected, "rejects calls", (*RecentError).isRejection
	p := f.problem(cmp.Or(f.signatureMismatch(found), found))
	p.Key = f.key(Rejected) // it is the same problem once its cause is known
	return p
}

// callerErrors starts a finding if one kind of error is frequent at the function or at one of its shards.
func (f *function) callerErrors(errors func(*Figures) float64) *finding {
	part := func(x *Figures) float64 { return share(errors(x), x.Calls()) }
	worst := part(&f.total)
	for _, s := range f.shards {
		worst = max(worst, part(&s.total))
	}
	if worst < ErrorShare {
		return nil
	}
	return &finding{
		shards:   f.affectedShards(func(x *Figures) bool { return part(x) >= ErrorShare }),
		critical: worst >= CriticalErrorShare,
		detail:   fmt.Sprintf("%s calls/s, %s of all its calls.", rate(errors(&f.total)), percent(part(&f.total))),
	}
}

// earlierErrors reports the function's latest error. It may be too rare for the rates to show, or older than they are.
// Those that it returns itself count only if most of its calls have failed.
func (f *function) earlierErrors(s *Sample) *Problem {
	latest := slices.IndexFunc(f.errors, func(e *RecentError) bool { return e.isFault() || f.total.usual() == 0 || f.total.notRunEver > 0 })
	if latest < 0 || !s.isRecent(f.errors[latest]) {
		return nil
	}
	faults := make(map[string]int64) // by node and class
	for _, e := range f.errors {
		if e.isFault() && s.isRecent(e) {
			faults[e.Node+e.class()] += e.returned
		}
	}
	persisting := slices.IndexFunc(f.errors, func(e *RecentError) bool { return f.mayPersist(s, e, max(e.returned, faults[e.Node+e.class()])) })
	e := f.errors[max(latest, persisting)] // a single newer error must not hide that
	p := recent(s, e, f.key(Failing), FunctionLabel(f.name)+" had errors")
	p.Function = f.name
	if len(e.Locs) > 0 {
		p.Shards = [][]string{e.Locs}
	}
	var nodes []*Node // the node of an unroutable call may only have looked for a provider
	for _, registration := range f.providers {
		if registration.node.Member.Name == e.Node && (!e.isUnroutable() || slices.Equal(registration.Locs, e.Locs)) {
			nodes = append(nodes, registration.node)
		}
	}
	p.on(nodes...)
	p.Detail += after("at", e.Locs) + after("on", p.Nodes) + "."
	if persisting >= 0 {
		p.Kind = Failing
		p.Title = FunctionLabel(f.name) + " has repeated errors"
		switch { // the key that it has whenever the rates show it
		case e.isTimeout():
			p.Key = f.key(TimedOut)
		case e.isRejection() && f.total.notRunEver > 0:
			p.Key = f.key(Rejected)
		}
	}
	return p
}

// mayPersist reports whether calls have repeatedly had a fault or not run, and too few have followed to show that
// this is now below ErrorShare. The rates miss such errors if the function is rarely called.
func (f *function) mayPersist(s *Sample, e *RecentError, repeats int64) bool {
	notRun := (e.isRejection() || e.isUnroutable()) && e.returned <= f.total.notRunEver // or else the function returns it
	if repeats < repeatedErrors || !e.isFault() && !notRun {
		return false
	}
	quiet := s.Time.Sub(e.Time)
	calls := f.total.Calls() * max(quiet.Seconds(), f.total.seconds)
	return quiet < repairedAfter && calls < 1/ErrorShare
}

// isRecent reports whether an error is worth listing by itself. It is not until there are rates, which may show
// that it belongs to a current problem.
func (s *Sample) isRecent(e *RecentError) bool {
	return s.Time.Sub(e.Time) < RecentFor && s.measured()
}

func (s *Sample) measured() bool {
	for i := range s.Nodes {
		if s.Nodes[i].Seconds > 0 {
			return true
		}
	}
	return false
}

// recent returns a problem for an error, with the key that it has while the error is frequent. The caller ends its detail.
func recent(s *Sample, e *RecentError, key, title string) *Problem {
	return &Problem{
		Key: key, Kind: Recent, Title: title, Detail: "The latest was " + age(s.Time.Sub(e.Time)) + " ago",
		Message: e.Message, Quotes: true, latest: e.Time,
	}
}

// unknownProblems returns one problem for all calls to unknown functions, so that they cannot crowd out the others.
// Such a function can also have errors from a provider that is long gone.
func unknownProblems(s *Sample, functions []*function) []*Problem {
	var problems []*Problem
	var called []*function
	var latest *RecentError
	for _, f := range functions {
		if f.total.Errors > 0 {
			called = append(called, f)
		}
		if len(f.errors) == 0 {
			continue
		}
		if e := f.errors[0]; e.Code != mpreg.NotFound && !e.isRejection() {
			problems = append(problems, f.earlierErrors(s))
		} else if latest == nil || e.Time.After(latest.Time) {
			latest = e
		}
	}
	switch {
	case len(called) > 0:
		problems = append(problems, unknownCalls(called, latest))
	case latest != nil && s.isRecent(latest):
		p := recent(s, latest, string(Unknown), unknownTitle)
		p.Detail += "."
		problems = append(problems, p)
	}
	return problems
}

const unknownTitle = "Calls to unknown functions"

// unknownCalls reports the current calls to unknown functions. latest may be nil.
func unknownCalls(called []*function, latest *RecentError) *Problem {
	var errors float64
	var names []string
	for _, f := range called {
		errors += f.total.Errors
		if f.name != "" {
			names = append(names, f.name)
		}
	}
	p := &Problem{Key: string(Unknown), Kind: Unknown, Title: unknownTitle, Quotes: true}
	missing := cmp.Or(health.Abbreviate(names), "their names")
	if f := called[0]; len(called) == 1 && f.name != "" {
		p.Function, p.Title, missing = f.name, f.name+" is unknown", "this name"
		if latest = nil; len(f.errors) > 0 {
			latest = f.errors[0]
		}
	}
	p.Detail = fmt.Sprintf("%s calls/s fail. No node has registered %s.", rate(errors), missing)
	if latest != nil {
		p.Message = latest.Message
	}
	return p
}
