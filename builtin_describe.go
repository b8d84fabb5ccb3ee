package mpreg

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/apperr"
	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/engine"
	"github.com/mpreg/mpreg/internal/engine/invoke"
	"github.com/mpreg/mpreg/internal/gofunc"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/registry/contract"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// A listedDescription is an entry of mpreg.describe.
type listedDescription struct {
	Description
	contract.Extension
}

// An errorList is the value of [contract.Extension.Errors] after a number of registrations.
type errorList struct {
	count int
	text  json.RawMessage
}

// lastErrorList saves building the schemas of all errors again for each function.
var lastErrorList atomic.Pointer[errorList]

// registeredErrors returns the value of [contract.Extension.Errors].
func registeredErrors() json.RawMessage {
	if last := lastErrorList.Load(); last != nil && last.count == len(maps.Collect(apperr.Registered())) {
		return last.text
	}
	list := []contract.Error{}
	for id, t := range apperr.Registered() {
		list = append(list, contract.Error{Code: int(id.Code), Package: id.Package, Name: id.Name, Data: gofunc.ResultSchema(t)})
	}
	text, _ := json.Marshal(list) // the schemas are valid
	lastErrorList.Store(&errorList{len(list), text})
	return text
}

// describe implements mpreg.describe.
func (s *Server) describe(ctx context.Context, name string) ([]listedDescription, error) {
	if d := s.offers.DescribeBuiltin(name); len(d) > 0 {
		return []listedDescription{{Description: exportDescription(d[0])}}, nil
	}
	list, err := s.describeCluster(ctx, name)
	if err != nil {
		return nil, err
	}
	if s.visibleTo(ctx) != nil { // an error may belong to a function that is hidden from the caller
		for i := range list {
			list[i].Extension = contract.Extension{Detailed: list[i].Detailed}
		}
	}
	limit := s.node.Config.MaxMessageBytes
	if InfoFromContext(ctx).Headers[contract.SharedHeader] == contract.SharedValue {
		contract.Share(list)
		limit = max(limit, wire.MaxMessage) // for OpenAPI, the result never becomes a message
	}
	if minEncodedSize(list) > limit {
		return nil, rpcerr.LimitError("message_bytes", limit, rpcerr.ExecutedYes,
			"the descriptions of the %d registrations of %q exceed the limit of %d bytes", len(list), name, limit).AboutResult()
	}
	return list, ctx.Err() // encoding is the largest cost
}

// describeCluster describes each version of a function. Failures of other nodes are ignored unless the
// result would be empty. Among registrations with the same locs, the node's own comes first, which is how
// [Def.Check] identifies it.
func (s *Server) describeCluster(ctx context.Context, name string) ([]listedDescription, error) {
	call, _ := invoke.InfoFromContext(ctx)
	asksOthers := call.Origin.Node == "" // a node that asks this one asks the others itself
	if asksOthers {
		if err := s.cluster.Readiness.AwaitCatalogs(ctx); err != nil {
			return nil, err
		}
	}
	list, err := s.describeLocal(ctx, call.Origin.Quota, name)
	if err != nil {
		return nil, err
	}
	sortByLocs(list)
	var failure error
	if asksOthers {
		list, failure = s.describeVersions(ctx, name, list)
	}
	if len(list) > 0 {
		return list, nil
	}
	if failure == nil {
		failure = s.notDescribed(name)
	}
	return nil, failure
}

// notDescribed returns the error for a function without a provider.
func (s *Server) notDescribed(name string) error {
	if !s.cluster.Departures.RestartingSince(name, "", nil).IsZero() {
		return registry.RestartingError(name, nil)
	}
	return rpcerr.New(rpcerr.NotFound, rpcerr.ExecutedNo, "no node provides function %q", name)
}

// describeLocal describes this node's registrations. Only this step counts as a listing, because the other
// nodes may be asking this one.
func (s *Server) describeLocal(ctx context.Context, quota *admission.Quota, name string) ([]listedDescription, error) {
	done, err := s.admission.BeginListing(ctx, quota)
	if err != nil {
		return nil, err
	}
	defer done()
	extension := contract.Extension{Detailed: true}
	if InfoFromContext(ctx).Headers[contract.ErrorsHeader] == contract.SharedValue {
		extension = contract.Extension{Detailed: true, Errors: registeredErrors()}
	}
	var list []listedDescription
	for d := range s.offers.Registry.Descriptions(name) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		list = append(list, listedDescription{exportDescription(d), extension})
	}
	return list, nil
}

// describeVersions returns a description of each version whose provider responds, and the last failure. local holds
// this node's descriptions, sorted by locs.
func (s *Server) describeVersions(ctx context.Context, name string, local []listedDescription) (list []listedDescription, failure error) {
	if deadline, ok := ctx.Deadline(); ok { // leave time to respond even if another node hangs
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/5*4)
		defer cancel()
	}
	visible := s.visibleTo(ctx)
	showsNodes := visible == nil || visible("mpreg.peers")
	byNode := map[string][]listedDescription{s.node.ID: local}
	for _, v := range s.cluster.List.Versions(name) {
		described, asked := byNode[v.Describer]
		if !asked {
			var err error
			if described, err = describeRemote(ctx, v.Describer, name); err != nil {
				failure = err
			}
			byNode[v.Describer] = described
		}
		i, found := slices.BinarySearchFunc(described, v.Locs, func(d listedDescription, locs []string) int {
			return contract.CompareLocs(d.Locs, locs)
		})
		if !found {
			continue
		}
		d := described[i]
		if v.Disputed && showsNodes {
			d.Nodes = convert(v.Providers, func(p cluster.Provider) string { return p.Name })
		}
		list = append(list, d)
	}
	return list, failure
}

// describeRemote returns the descriptions of another node, sorted by locs.
func describeRemote(ctx context.Context, node, name string) ([]listedDescription, error) {
	ask := builtinClient(engine.NestedCaller(ctx)).With(OnNode(node)).With(sharedSchemas(InfoFromContext(ctx).Headers)...)
	list, err := Call[[]listedDescription](ctx, ask, "mpreg.describe", name)
	contract.Resolve(list)
	sortByLocs(list)
	return list, err
}

func sortByLocs(list []listedDescription) {
	slices.SortStableFunc(list, func(a, b listedDescription) int { return contract.CompareLocs(a.Locs, b.Locs) })
}

// sharedSchemas returns the option that makes mpreg.describe send each schema once, if headers leave room for it.
func sharedSchemas(headers map[string]string) []CallOption {
	if len(headers) >= wire.MaxHeaders {
		return nil
	}
	return []CallOption{Header(contract.SharedHeader, contract.SharedValue)}
}

// Schemas returns pointers to the schemas of d.
func (d *listedDescription) Schemas() []*json.RawMessage {
	return contract.Schemas(d.Params, &d.Keywords, &d.Result)
}

// minEncodedSize returns the bytes that the texts in list take.
func minEncodedSize(list []listedDescription) (size int64) {
	for i := range list {
		d := &list[i]
		size += int64(len(d.Name) + len(d.Signature) + len(d.Doc))
		for _, loc := range d.Locs {
			size += int64(len(loc))
		}
		for _, schema := range append(d.Schemas(), &d.Errors) {
			size += int64(len(*schema))
		}
	}
	return size
}
