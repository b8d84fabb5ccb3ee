package registry

import "context"

// A Lineage relates an outermost call to the calls that are nested in it.
type Lineage struct {
	Tree   uint32 // the same for all of them; 0 until the outermost call has made a request
	Nested bool
}

// SetLineageFunc tells r how to find the lineage of a call. It must precede all calls.
func (r *Registry) SetLineageFunc(f func(context.Context) Lineage) { r.lineageOf = f }

// LineageOf returns the lineage of the call that an [ExternalFunc] runs with ctx.
func (r *Registry) LineageOf(ctx context.Context) Lineage {
	if r.lineageOf == nil {
		return Lineage{}
	}
	return r.lineageOf(ctx)
}
