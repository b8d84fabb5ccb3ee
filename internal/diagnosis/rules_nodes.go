package diagnosis

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/health"
)

// silentAfter is how often in a row a node must fail to respond. It may have left just before the first time.
const silentAfter = 2

// nodeProblems applies the rules for nodes. A rule that finds nothing returns nil.
func nodeProblems(s *Sample, functions []*function) []*Problem {
	var nodes []*Node
	for i := range s.Nodes {
		if n := &s.Nodes[i]; !s.Replaced(n) {
			nodes = append(nodes, n)
		}
	}
	slices.SortStableFunc(nodes, func(a, b *Node) int { return a.Member.Since.Compare(b.Member.Since) })
	live := filter(nodes, (*Node).Live)
	looping := nodeCrashLoop(s, nodes)
	if looping != nil { // these nodes pass through every state
		isLooping := setOf(looping.NodeIDs)
		nodes = filter(nodes, func(n *Node) bool { return !isLooping[n.Member.ID] })
	}
	gone := dead(s, nodes, functions)
	if p := cmp.Or(gone, looping); p != nil {
		p.Key = membersKey
	}
	states := []*Problem{looping, gone, suspect(s, nodes), notResponding(nodes)}
	return slices.Concat(states, workerCrashLoops(s, live), certificateProblems(s, live))
}

func inState(nodes []*Node, state mpreg.MemberState) []*Node {
	return filter(nodes, func(n *Node) bool { return n.Member.State == state })
}

// stateProblem returns one problem for all the nodes that are in a state.
func stateProblem(kind Kind, state string, nodes []*Node) *Problem {
	names := health.Abbreviate(nodeNames(nodes))
	p := &Problem{Key: string(kind), Kind: kind, Title: fmt.Sprintf("Node %s is %s", names, state)}
	if len(nodes) > 1 {
		p.Title = fmt.Sprintf("%d nodes are %s: %s", len(nodes), state, names)
	}
	return p.on(nodes...)
}

func dead(s *Sample, nodes []*Node, functions []*function) *Problem {
	if nodes = inState(nodes, mpreg.MemberDead); len(nodes) == 0 {
		return nil
	}
	first := &nodes[0].Member
	p := stateProblem(Dead, "dead", nodes)
	p.Critical = true
	p.Detail = fmt.Sprintf("%s died %s ago.", first.Name, age(s.Time.Sub(first.Since)))
	if orphans := orphansOf(nodes, functions); len(orphans) > 0 {
		p.Detail += " No other node provides " + health.Abbreviate(orphans) + "."
	}
	return p
}

// orphansOf names the functions and shards whose last provider was one of the dead nodes.
func orphansOf(nodes []*Node, functions []*function) []string {
	isDead := make(map[string]bool)
	for _, n := range nodes {
		isDead[n.Member.Name] = true
	}
	var orphans []string
	for _, f := range functions {
		if lost := f.shardsWhere(func(s *shard) bool { return s.loss.Cause == died && isDead[s.loss.Node] }); len(lost) > 0 {
			orphans = append(orphans, FunctionLabel(f.name)+after("at", labels(lost)))
		}
	}
	return orphans
}

func suspect(s *Sample, nodes []*Node) *Problem {
	if nodes = inState(nodes, mpreg.MemberSuspect); len(nodes) == 0 {
		return nil
	}
	first := &nodes[0].Member
	p := stateProblem(Suspect, "suspect", nodes)
	p.Detail = fmt.Sprintf("Other nodes have not reached %s for %s.", first.Name, age(s.Time.Sub(first.Since)))
	return p
}

func notResponding(nodes []*Node) *Problem {
	nodes = filter(inState(nodes, mpreg.MemberAlive), func(n *Node) bool { return n.Failures >= silentAfter })
	if len(nodes) == 0 {
		return nil
	}
	p := stateProblem(NotResponding, "not responding", nodes)
	p.Detail = "Figures are incomplete: " + nodes[0].Failure
	return p
}
