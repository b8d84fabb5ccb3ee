package chaos_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/mpregtest"
)

// fault is something that happens to the cluster.
type fault struct {
	at    time.Duration // since the scenario began
	kind  string
	node  int
	other int   // the other end of a cut or a stuck connection
	group []int // one side of a partition
	which int   // the function that is withdrawn, the client that hangs up, or the worker
}

func (f fault) String() string {
	switch f.kind {
	case "cut", "stuck":
		return fmt.Sprintf("%s %d-%d", f.kind, f.node, f.other)
	case "partition":
		return fmt.Sprintf("partition %v", f.group)
	case "heal":
		return f.kind
	case "hang up":
		return fmt.Sprintf("client %d hangs up", f.which)
	case "withdraw", "offer", "replace":
		return fmt.Sprintf("%s f%d at %d", f.kind, f.which, f.node)
	}
	return fmt.Sprintf("%s %d", f.kind, f.node)
}

// undo has the action that ends each fault.
var undo = map[string]string{
	"kill": "restart", "drain": "restart", "freeze": "thaw", "partition": "heal", "cut": "heal", "withdraw": "offer", "hang up": "", "replace": "",
	"kill worker": "restart worker", "stuck": "heal",
}

// newFaults returns the faults of a scenario, in order. Each ends some seconds
// after it began, and several can last at the same time. Without kinds there
// are none.
func newFaults(r *rand.Rand, s *scenario) []fault {
	var all []fault
	kinds, nodes := s.kinds, s.nodes
	if len(kinds) == 0 {
		return nil
	}
	for at := time.Duration(0); ; {
		at += time.Duration(r.Int64N(int64(4 * time.Second)))
		if at > s.lasts {
			break
		}
		f := fault{at: at, kind: kinds[r.IntN(len(kinds))], node: r.IntN(nodes)}
		f.other = (f.node + 1 + r.IntN(nodes-1)) % nodes
		f.group = r.Perm(nodes)[:1+r.IntN(nodes-1)]
		if f.which = r.IntN(len(s.functions)); f.kind == "hang up" {
			f.which = r.IntN(len(s.clients))
		}
		lasts := time.Duration(r.Int64N(int64(time.Second)))
		if r.IntN(2) == 0 {
			lasts = time.Duration(r.Int64N(int64(12 * time.Second))) // long enough for the node to be taken for dead
		}
		all = append(all, f)
		if end := f; undo[f.kind] != "" {
			end.kind, end.at = undo[f.kind], at+lasts
			all = append(all, end)
		}
	}
	slices.SortStableFunc(all, func(a, b fault) int { return cmp.Compare(a.at, b.at) })
	return all
}

// injector makes faults happen to a cluster. Only the test's own goroutine uses
// it.
type injector struct {
	scenario *scenario
	cluster  *mpregtest.Cluster
	ledger   *ledger
	workers  *workers
	down     map[int]bool
	ending   sync.WaitGroup // drains and clients that are ending
	mu       sync.Mutex
	failed   []error // errors of drains
	count    map[string]int
}

// strike makes a fault happen. It reports whether it could: a node that does
// not run can't fail.
func (i *injector) strike(f fault) bool {
	c, n := i.cluster, i.cluster.Node(f.node)
	switch f.kind {
	case "kill", "drain", "freeze", "thaw", "withdraw", "offer", "replace":
		if i.down[f.node] {
			return false
		}
	case "restart":
		if !i.down[f.node] {
			return false
		}
	}
	switch f.kind {
	case "kill":
		n.Kill()
		i.down[f.node] = true
	case "drain":
		i.ending.Go(func() {
			if err := n.Stop(); err != nil {
				i.mu.Lock()
				defer i.mu.Unlock()
				i.failed = append(i.failed, err)
			}
		})
		i.down[f.node] = true
	case "restart":
		n.Restart() // its former process may still be draining
		i.down[f.node] = false
	case "freeze":
		n.Freeze()
	case "thaw":
		n.Thaw()
	case "partition":
		c.Partition(f.group)
	case "cut":
		c.Cut(f.node, f.other)
	case "stuck":
		hook.MakeStuck(c, f.node, f.other, 0)
	case "heal":
		c.Heal()
	case "hang up":
		client := i.scenario.clients[f.which].hangUp()
		if client == nil {
			return false
		}
		i.ending.Go(func() { _ = client.Close() }) // this may have to wait for a frozen node
	case "kill worker":
		if !i.workers.kill(f.node, f.which) {
			return false
		}
	case "restart worker":
		i.workers.start(f.node, f.which)
	case "withdraw":
		function := i.scenario.functions[f.which]
		if function.workers[f.node] {
			return false
		}
		n.Server().Unregister(function.name)
	case "offer":
		// A node that was restarted in between offers the function already, and
		// returns an error.
		_ = i.scenario.functions[f.which].register(f.node, n.Server(), i.ledger)
	case "replace":
		_ = i.scenario.functions[f.which].replace(f.node, n.Server(), i.ledger) // offers it, if it was withdrawn
	}
	if _, ok := undo[f.kind]; ok {
		i.count[f.kind]++
	}
	return true
}

// clearFaults ends all faults.
func (i *injector) clearFaults() {
	i.cluster.Heal()
	for index, n := range i.cluster.Nodes() {
		n.Thaw()
		i.strike(fault{kind: "restart", node: index})
	}
	i.ending.Wait()
}
