package httpapi

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jpillora/backoff"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/registry/contract"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

const (
	describeConcurrency = 16              // concurrent lookups for one document
	lookupTimeout       = 5 * time.Second // of one call of a built-in function
	lookupPatience      = 3 * time.Second // how long one step waits for a rate limit or for the members' catalogs
)

// A lookup collects the descriptions of one function.
type lookup struct {
	name   string
	listed []listedOffer
	offers []description // empty if the function was withdrawn or is hidden from the caller
	locs   []string      // of all offers; see nameTypes
	err    *rpcerr.Error
	done   bool
}

// A description is an entry in a result of mpreg.describe.
type description struct {
	contract.Description
	Doc string `json:"doc"`

	fields json.RawMessage // the struct that Keywords refers to, if any; see nameTypes
}

// An offerKey identifies an offer of one function.
type offerKey struct{ signature, locs string }

// A listedOffer is an entry in the catalog of a member.
type listedOffer struct {
	registry.FunctionInfo
	node string
}

// describeAll describes every function that the caller may see, sorted by name, or fails.
func (c *httpCall) describeAll(ctx context.Context) ([]*lookup, *rpcerr.Error) {
	lookups, e := c.listFunctions(ctx)
	if e != nil {
		return nil, e
	}
	var wg sync.WaitGroup
	var failed atomic.Bool
	slots := make(chan struct{}, describeConcurrency)
	for _, l := range lookups {
		if slots <- struct{}{}; failed.Load() {
			break
		}
		wg.Go(func() {
			defer func() { <-slots }()
			if l.err = c.describe(ctx, l); l.err != nil {
				failed.Store(true)
			}
		})
	}
	wg.Wait()
	// Lookups count against the caller's limits. Once they have hit one, the rest go at the pace that it allows.
	for _, l := range lookups {
		if l.err != nil && !overLimit(l.err) {
			return nil, l.err
		}
		if !l.done {
			if e := retry(ctx, overLimit, func() *rpcerr.Error { return c.describe(ctx, l) }); e != nil {
				return nil, e
			}
		}
	}
	return lookups, nil
}

// listFunctions returns a lookup for each function that the caller may list, sorted by name.
func (c *httpCall) listFunctions(ctx context.Context) ([]*lookup, *rpcerr.Error) {
	var functions []registry.FunctionInfo
	transient := func(e *rpcerr.Error) bool { return e == errNoCatalogs || overLimit(e) }
	if e := retry(ctx, transient, func() (e *rpcerr.Error) {
		if !c.handler.node.Draining() && !c.handler.cluster.Readiness.HasAllCatalogs() {
			return errNoCatalogs
		}
		functions, e = callBuiltin[[]registry.FunctionInfo](ctx, c, new(wire.Request), "mpreg.functions")
		return e
	}); e != nil {
		return nil, e
	}
	byName := make(map[string]*lookup)
	for _, f := range functions {
		byName[f.Name] = &lookup{name: f.Name}
	}
	for _, m := range c.handler.cluster.List.Members(cluster.Selection{}) {
		for _, f := range m.Functions {
			if l := byName[f.Name]; l != nil && (m.State == cluster.MemberAlive || m.State == cluster.MemberSuspect) {
				l.listed = append(l.listed, listedOffer{f, m.ID})
			}
		}
	}
	var lookups []*lookup
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		lookups = append(lookups, byName[name])
	}
	return lookups, nil
}

var errNoCatalogs = rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo,
	"node does not know the functions of all cluster members yet")

// describe completes l. mpreg.describe leaves out the nodes that fail to respond, so each listed offer that
// it lacks is requested from its own node. After an error, another call continues where this one stopped.
func (c *httpCall) describe(ctx context.Context, l *lookup) *rpcerr.Error {
	if len(l.offers) == 0 {
		offers, e := c.callDescribe(ctx, "", l.name)
		switch {
		case e == nil:
			l.offers = offers
		case e.Code == rpcerr.PermissionDenied && e.Executed == rpcerr.ExecutedNo: // by this node, not by one of several providers
			l.listed = nil
		case e.Code != rpcerr.NotFound && e.Code != rpcerr.PermissionDenied:
			return e
		}
	}
	described := make(map[offerKey]bool, len(l.offers))
	record := func(offers []description) {
		for i := range offers {
			described[offerKey{offers[i].Signature, contract.LocsKey(offers[i].Locs)}] = true
		}
	}
	record(l.offers)
	asked := make(map[string]bool) // a node describes all its offers at once
	for ; len(l.listed) > 0; l.listed = l.listed[1:] {
		want := &l.listed[0]
		if asked[want.node] || described[offerKey{want.Signature, contract.LocsKey(want.Locs)}] {
			continue
		}
		offers, e := c.callDescribe(ctx, want.node, l.name)
		if e != nil && e.Code != rpcerr.NotFound && !e.LacksProvider() && e.Code != rpcerr.PermissionDenied {
			return e
		}
		asked[want.node] = true
		record(offers)
		l.offers = append(l.offers, offers...)
	}
	l.done = true
	return nil
}

// callDescribe calls mpreg.describe on node, or on this node if that is empty.
func (c *httpCall) callDescribe(ctx context.Context, node, name string) ([]description, *rpcerr.Error) {
	headers := wire.Headers{contract.SharedHeader: contract.SharedValue, contract.ErrorsHeader: contract.SharedValue}
	request := &wire.Request{Node: node, EndToEnd: wire.EndToEnd{Headers: headers}}
	list, e := callBuiltin[[]description](ctx, c, request, "mpreg.describe", name)
	contract.Resolve(list)
	return list, e
}

func overLimit(e *rpcerr.Error) bool {
	return e.Code == rpcerr.ResourceExhausted && !e.ExceedsFixedLimit()
}

// retry repeats step while it fails with a transient error, for at most lookupPatience.
func retry(ctx context.Context, transient func(*rpcerr.Error) bool, step func() *rpcerr.Error) *rpcerr.Error {
	delays := backoff.Backoff{Min: 20 * time.Millisecond, Max: 500 * time.Millisecond}
	for start := time.Now(); ; {
		e := step()
		if e == nil || !transient(e) || time.Since(start) >= lookupPatience {
			return e
		}
		select {
		case <-time.After(delays.Duration()):
		case <-ctx.Done():
			return e
		}
	}
}

// callBuiltin sends request with one command, a built-in function, and decodes its result.
func callBuiltin[T any](ctx context.Context, c *httpCall, request *wire.Request, function string, args ...string) (result T, e *rpcerr.Error) {
	command := wire.Command{Name: function, Function: function}
	for _, arg := range args {
		v, err := codec.Encode(codec.JSON{}, arg)
		if err != nil {
			return result, rpcerr.From(err)
		}
		command.Args = append(command.Args, v)
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	deadline, _ := ctx.Deadline()
	request.Commands = []wire.Command{command}
	response, err := c.caller().Do(ctx, request, nil)
	if err != nil && !time.Now().Before(deadline) { // an authorizer that runs out of time appears to deny the call
		return result, rpcerr.New(rpcerr.DeadlineExceeded, rpcerr.ExecutedMaybe, "no response to %s: %w", function, context.DeadlineExceeded)
	}
	if err != nil {
		return result, rpcerr.From(err)
	}
	if err := response.Results[0].Value.Decode(&result); err != nil {
		return result, rpcerr.New(rpcerr.Internal, rpcerr.ExecutedYes, "%w", err)
	}
	return result, nil
}
