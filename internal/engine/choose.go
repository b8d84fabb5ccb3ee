package engine

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// A query describes the target that a command needs and how to look for it.
type query struct {
	route.Query

	prefer     []string      // preferred locs
	node       string        // id or name of the required node, if any; implies LocalOnly
	wait       bool          // wait for a route until the context is done
	hedge      bool          // hedge a slow attempt if the function is idempotent
	hedgeAfter time.Duration // 0 means the function's 95th percentile latency
}

// applyOptions adds a command's routing options to the query.
func (q *query) applyOptions(options *wire.CommandOptions) {
	q.prefer = options.Prefer
	if options.Key != "" {
		q.Key = route.HashKey(options.Key)
	}
}

// choose picks a command's target: on the node that the request names, or else by the routing table.
// Its error says what is missing.
func (eng *Engine) choose(q *query, tried []*route.Node) (cluster.Choice, error) {
	if s := eng.node; q.node != "" && q.node != s.ID && q.node != s.Name() {
		return eng.chooseNode(q, tried)
	}
	if len(q.prefer) > 0 {
		if choice, ok := eng.choosePreferred(q, tried); ok {
			return choice, nil
		}
	}
	choice, miss := eng.cluster.Routes.Choose(&q.Query, tried)
	switch miss {
	case route.Found:
		return choice, nil
	case route.BuiltinUnavailable:
		return eng.cluster.ChooseBuiltin(&q.Query, tried)
	case route.Exhausted:
		return cluster.Choice{}, rpcerr.New(rpcerr.NotFound, rpcerr.ExecutedNo,
			"function %q %s was just unregistered by its only provider; retry the call",
			q.Function, registry.DescribeLocs(q.Locs))
	case route.NotIdempotent:
		return cluster.Choice{}, rpcerr.New(rpcerr.NotFound, rpcerr.ExecutedNo,
			"cannot retry: the call may already have run, and no remaining node provides function %q %s as idempotent",
			q.Function, registry.DescribeLocs(q.Locs))
	case route.TooManyHops:
		return cluster.Choice{}, rpcerr.New(rpcerr.NotFound, rpcerr.ExecutedNo,
			"call was forwarded %d times without reaching a node that still provides the function; retry the call", q.Hops)
	default:
		return cluster.Choice{}, eng.notFound(q)
	}
}

// chooseNode is choose for a request that names another node.
func (eng *Engine) chooseNode(q *query, tried []*route.Node) (cluster.Choice, error) {
	m := eng.cluster.Find(q.node)
	if m == nil {
		return cluster.Choice{}, rpcerr.New(rpcerr.NotFound, rpcerr.ExecutedNo,
			"unknown node %q: no cluster member has that ID or name", q.node)
	}
	if slices.Contains(tried, &m.Node) || q.Hops >= route.MaxHops {
		return cluster.Choice{}, rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "node %q is unreachable", q.node)
	}
	return m.Choice(eng.cluster.Routes.Idempotent(&m.Node, q.Function, q.Locs)), nil
}

// notFound returns an error that names what is missing: the function, or the locs that the closest
// offer lacks.
func (eng *Engine) notFound(q *query) *rpcerr.Error {
	offers := eng.offers.LocSets(q.Function)
	if q.node != "" {
		return eng.notFoundHere(q, offers)
	}
	if closest := eng.cluster.Routes.Closest(q.Function, q.Locs); closest != nil {
		offers = append(offers, closest)
	}
	return registry.NotFoundError(q.Function, q.Locs, offers)
}

// notFoundHere is notFound for a request that names this node. It does not name the other providers,
// because the caller may not be allowed to list the cluster's members.
func (eng *Engine) notFoundHere(q *query, offers [][]string) *rpcerr.Error {
	e := registry.NotFoundError(q.Function, q.Locs, offers)
	e.Message = strings.Replace(e.Message, "no node provides", fmt.Sprintf("node %q does not provide", eng.node.Name()), 1)
	providers, _ := eng.cluster.Providers(q.Function, q.Locs...) // fails only for too many locs, which nothing matches
	if slices.ContainsFunc(providers, func(p cluster.Provider) bool { return p.ID != eng.node.ID }) {
		e.Message += "; another node has a matching registration"
	}
	return e
}
