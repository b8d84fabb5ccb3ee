package engine

import (
	"sync"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/resultstore"
	"github.com/mpreg/mpreg/internal/route"
)

// Engine executes the requests of one node. It is safe for concurrent use.
type Engine struct {
	node      *nodestate.State
	admission *admission.Controller
	offers    *registry.Local
	results   *resultstore.Store
	cluster   *cluster.Cluster

	Retries   route.RetryBudget // for all calls that this node coordinates
	hedges    route.RetryBudget
	latencies route.Latencies // of hedged functions

	// How long the hooks of forwarded commands take; see forwardsInline.
	authorizerLatency, observerLatency registry.Latency

	running runningCalls

	tasks         sync.Pool // of *task
	buffers       sync.Pool // of *messageBuffers
	localRequests sync.Pool // of *localRequest

	// unanswered maps a target to the start of its first call since it last finished one. Only calls with
	// preferred locs count, and an entry lasts no longer than its call.
	unanswered sync.Map
}

// New returns the engine of a node.
func New(
	node *nodestate.State, controller *admission.Controller, offers *registry.Local,
	results *resultstore.Store, members *cluster.Cluster,
) *Engine {
	return &Engine{node: node, admission: controller, offers: offers, results: results, cluster: members}
}
