package engine

import (
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/resultstore"
	"github.com/mpreg/mpreg/internal/route"
)

// Engine executes the requests of one node. It is safe for concurrent use.
type Engine struct {
	Self    *nodestate.State
	Gate    *admission.Controller
	Own     *registry.Local
	Leases  *resultstore.Store
	cluster *cluster.Cluster

	Retries   route.RetryBudget // for all calls that this node coordinates
	hedges    route.RetryBudget
	durations route.Latencies // of hedged functions
	sizes     ResultSizes
}

// New returns the engine of a node.
func New(node *nodestate.State, gate *admission.Controller, offers *registry.Local, results *resultstore.Store, members *cluster.Cluster) *Engine {
	return &Engine{Self: node, Gate: gate, Own: offers, Leases: results, cluster: members}
}
