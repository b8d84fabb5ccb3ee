package survey

import (
	"context"
	"errors"
	"sync"

	"github.com/mpreg/mpreg"
)

// denials remembers which nodes have denied which functions. They are not called again, because each denial goes
// to the node's audit log. It is safe for concurrent use.
type denials struct {
	mu     sync.Mutex
	errors map[denial]error
}

type denial struct{ node, function string }

// find returns the error with which one of the nodes has denied a function, if any.
func (d *denials) find(nodes []string, function string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, node := range nodes {
		if err := d.errors[denial{node, function}]; err != nil {
			return err
		}
	}
	return nil
}

func (d *denials) add(function string, e *mpreg.Error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.errors == nil {
		d.errors = make(map[denial]error)
	}
	d.errors[denial{e.Node, function}] = e
}

func isDenial(err error) bool {
	e, ok := errors.AsType[*mpreg.Error](err)
	return ok && e.Code == mpreg.PermissionDenied
}

// A route leads to one node.
type route struct {
	client  *mpreg.Client
	nodes   []string // the names of those that authorize a call on the way
	denials *denials
}

// call calls a built-in function, unless a node on the route has denied it before.
func call[T any](ctx context.Context, r route, function string, args ...any) (result T, err error) {
	if err := r.denials.find(r.nodes, function); err != nil {
		return result, err
	}
	result, err = mpreg.Call[T](ctx, r.client, function, args...)
	if e, ok := errors.AsType[*mpreg.Error](err); ok && isDenial(e) {
		r.denials.add(function, e)
	}
	return result, err
}
