package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/nearest" //nolint:depguard // suggests names as a node does

	"github.com/mpreg/mpreg"
)

// askTime bounds the time in which a node says which functions there are.
const askTime = time.Second

// lacksProvider reports whether no node offers the function of a call, or of a lookup.
func lacksProvider(e *mpreg.Error) bool {
	return e.Executed == mpreg.ExecutedNo && (e.Code == mpreg.NotFound || e.Details["no_provider"] == true)
}

// lookAround asks the cluster which function a name that no node offers may mean.
func (f *callFailure) lookAround(ctx context.Context) {
	e, ok := errors.AsType[*mpreg.Error](f.err)
	if !ok || !lacksProvider(e) || e.Function == "" {
		return
	}
	client, err := f.target.client()
	if err != nil {
		return
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	offers, err := mpreg.Call[[]offer](ctx, client, "mpreg.functions")
	if err != nil {
		return // the failure itself is told all the same
	}
	names := slices.Clone(builtins)
	for _, o := range offers {
		names = append(names, o.Name)
	}
	if !slices.Contains(names, e.Function) { // otherwise only the locs are wrong
		f.meant = nearest.Name(e.Function, names)
	}
}
