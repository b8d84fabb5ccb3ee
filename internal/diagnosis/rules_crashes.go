package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/health"
)

// nodeCrashLoop finds the nodes that keep crashing, whether or not they are up at the moment.
func nodeCrashLoop(s *Sample, nodes []*Node) *Problem {
	witnessed := make(map[string]int)
	for i := range s.Witnessed {
		witnessed[s.Witnessed[i].ID] = s.Witnessed[i].RecentCrashes
	}
	crashes := func(n *Node) int { return max(n.Member.RecentCrashes, witnessed[n.Member.ID]) }
	nodes = filter(nodes, func(n *Node) bool { return crashes(n) >= CrashLoopCrashes })
	if len(nodes) == 0 {
		return nil
	}
	worst := slices.MaxFunc(nodes, func(a, b *Node) int { return cmp.Compare(crashes(a), crashes(b)) })
	p := stateProblem(NodeCrashLoop, "in a crash loop", nodes)
	p.Critical = slices.ContainsFunc(nodes, func(n *Node) bool { return n.Status.UptimeSeconds < repairedAfter.Seconds() })
	p.Detail = fmt.Sprintf("%s crashed %d times in the last %s.", worst.Member.Name, crashes(worst), health.Duration(CrashLoopWindow))
	if worst.Status.UptimeSeconds > 0 {
		p.Detail += " It has been up for " + age(milliseconds(1e3*worst.Status.UptimeSeconds)) + "."
	}
	return p
}

// A pool is the workers of one node that run the same command. Their crashes add up, because calls that kill a
// worker go to each in turn.
type pool struct {
	node    *Node
	crashes int                 // recent ones
	last    *mpreg.WorkerStatus // the worker that crashed last
}

// poolsOf returns the pools of a node that had crashes, by command.
func poolsOf(n *Node) map[string]*pool {
	pools := make(map[string]*pool)
	for i := range n.Status.Workers {
		w := &n.Status.Workers[i]
		if w.RecentCrashes == 0 {
			continue
		}
		p := cmp.Or(pools[w.Command], &pool{node: n, last: w})
		p.crashes += w.RecentCrashes
		if w.LastExitAt.After(p.last.LastExitAt) {
			p.last = w
		}
		pools[w.Command] = p
	}
	return pools
}

// workerCrashLoops returns a problem for each command whose workers keep crashing on some nodes.
func workerCrashLoops(s *Sample, nodes []*Node) []*Problem {
	looping := make(map[string][]*pool)
	for _, n := range nodes {
		for command, p := range poolsOf(n) {
			if p.crashes >= CrashLoopCrashes {
				looping[command] = append(looping[command], p)
			}
		}
	}
	var problems []*Problem
	for _, command := range slices.Sorted(maps.Keys(looping)) {
		problems = append(problems, workerCrashLoop(s, command, looping[command]))
	}
	return problems
}

func workerCrashLoop(s *Sample, command string, pools []*pool) *Problem {
	var nodes []*Node
	crashes, down := 0, false
	for _, p := range pools {
		down = down || p.last.State != "running"
		nodes = append(nodes, p.node)
		crashes += p.crashes
	}
	last := slices.MaxFunc(pools, func(a, b *pool) int { return a.last.LastExitAt.Compare(b.last.LastExitAt) }).last
	p := &Problem{
		Key:      health.Down + ": " + command, // that of the symptom that the worker is not running
		Kind:     WorkerCrashLoop,
		Critical: down || s.Time.Sub(last.LastExitAt) < repairedAfter,
		Title:    fmt.Sprintf("Worker %s is in a crash loop%s", command, after("on", nodeNames(nodes))),
		Detail: fmt.Sprintf("It crashed %d times in the last %s. Last exit, %s ago: %s.",
			crashes, health.Duration(CrashLoopWindow), age(s.Time.Sub(last.LastExitAt)), last.LastExit),
	}
	return p.on(nodes...)
}
