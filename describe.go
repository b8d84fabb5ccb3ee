package mpreg

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/engine/invoke"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/registry/contract"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// describe implements mpreg.describe.
func (s *Server) describe(ctx context.Context, name string) ([]Description, error) {
	if d := s.offers.DescribeBuiltin(name); len(d) > 0 {
		return convert(d, exportDescription), nil
	}
	list, err := s.describeCluster(ctx, name)
	if err != nil {
		return nil, err
	}
	limit := s.node.Config.MaxMessageBytes
	if InfoFromContext(ctx).Headers[contract.SharedHeader] == contract.SharedValue {
		contract.Share(list, (*Description).schemas)
		limit = max(limit, wire.MaxMessage) // for OpenAPI, the result never becomes a message
	}
	if minEncodedSize(list) > limit {
		return nil, rpcerr.LimitError("message_bytes", limit, rpcerr.ExecutedYes,
			"the descriptions of the %d registrations of %q exceed the limit of %d bytes", len(list), name, limit)
	}
	return list, ctx.Err() // encoding is the largest cost
}

// describeCluster describes local and remote registrations. Failures of other nodes are ignored unless the
// result would be empty. Among registrations with the same locs, the node's own comes first, which is how
// [Def.Check] identifies it.
func (s *Server) describeCluster(ctx context.Context, name string) ([]Description, error) {
	call, _ := invoke.InfoFromContext(ctx)
	asksOthers := call.Origin.Node == "" // a node that asks this one asks the others itself
	if asksOthers {
		if err := s.cluster.AwaitCatalogs(ctx); err != nil {
			return nil, err
		}
	}
	list, err := s.describeLocal(ctx, call.Origin.Quota, name)
	if err != nil {
		return nil, err
	}
	var failure error
	if asksOthers {
		var remote []Description
		remote, failure = s.describeRemote(ctx, name)
		list = append(list, namedFirst(remote)...)
	}
	if len(list) == 0 {
		if failure == nil {
			failure = s.notDescribed(name)
		}
		return nil, failure
	}
	slices.SortStableFunc(list, func(a, b Description) int {
		return cmp.Or(cmp.Compare(len(a.Locs), len(b.Locs)), slices.Compare(a.Locs, b.Locs))
	})
	return slices.CompactFunc(list, func(a, b Description) bool {
		return slices.Equal(a.Locs, b.Locs) && a.Signature == b.Signature
	}), nil
}

// notDescribed returns the error for a function without a provider.
func (s *Server) notDescribed(name string) error {
	if !s.cluster.RestartingSince(name, "", nil).IsZero() {
		return registry.RestartingError(name, nil)
	}
	return registry.NotFoundError(name, nil, nil)
}

// namedFirst moves descriptions with parameter names to the front. Calls with those keywords reach the providers that
// have them, so theirs is the description to keep of a function that only some providers name.
func namedFirst(list []Description) []Description {
	var named, others []Description
	for _, d := range list {
		if slices.ContainsFunc(d.Params, contract.MayHaveKeyword) {
			named = append(named, d)
		} else {
			others = append(others, d)
		}
	}
	return append(named, others...)
}

// describeLocal describes this node's registrations. Only this step counts as a listing, because the other
// nodes may be asking this one.
func (s *Server) describeLocal(ctx context.Context, quota *admission.Quota, name string) ([]Description, error) {
	done, err := s.admission.BeginListing(ctx, quota)
	if err != nil {
		return nil, err
	}
	defer done()
	var list []Description
	for d := range s.offers.Registry.Descriptions(name) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		list = append(list, exportDescription(d))
	}
	return list, nil
}

// describeRemote returns the descriptions of the other providers that respond, and the last failure.
func (s *Server) describeRemote(ctx context.Context, name string) (list []Description, failure error) {
	if deadline, ok := ctx.Deadline(); ok { // leave time to respond even if another node hangs
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/5*4)
		defer cancel()
	}
	ask := FromContext(ctx).With(sharedSchemas(InfoFromContext(ctx).Headers)...)
	for _, id := range s.cluster.Routes.Providers(name) {
		more, err := Call[[]Description](ctx, ask.With(OnNode(id)), "mpreg.describe", name)
		if err != nil {
			failure = err
		}
		contract.Resolve(more, (*Description).schemas)
		list = append(list, more...)
	}
	return list, failure
}

// sharedSchemas returns the option that makes mpreg.describe send each schema once, if headers leave room for it.
func sharedSchemas(headers map[string]string) []CallOption {
	if len(headers) >= wire.MaxHeaders {
		return nil
	}
	return []CallOption{Header(contract.SharedHeader, contract.SharedValue)}
}

func (d *Description) schemas() []*json.RawMessage {
	return contract.Schemas(d.Params, &d.Keywords, &d.Result)
}

// minEncodedSize returns the bytes that the texts in list take.
func minEncodedSize(list []Description) (size int64) {
	for i := range list {
		d := &list[i]
		size += int64(len(d.Name) + len(d.Signature) + len(d.Doc))
		for _, loc := range d.Locs {
			size += int64(len(loc))
		}
		for _, schema := range d.schemas() {
			size += int64(len(*schema))
		}
	}
	return size
}
