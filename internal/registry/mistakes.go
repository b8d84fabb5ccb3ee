package registry

import (
	"fmt"

	"github.com/mpreg/mpreg/internal/wire"
)

// Mistake explains why a valid offer of this node probably does not do what its author meant, and names a remedy. It returns
// "" if there is no such reason.
func (l *Local) Mistake(offer *wire.Offer) string {
	if !l.Registry.queuesWithoutLimit(offer) {
		return ""
	}
	return fmt.Sprintf("MaxQueued does not limit the calls of %s, because none of them waits; add MaxConcurrent", offer.Name)
}

// queuesWithoutLimit reports whether the function of an offer has MaxQueued, but no MaxConcurrent.
func (r *Registry) queuesWithoutLimit(offer *wire.Offer) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	o := r.exact(offer.Name, offer.Locs)
	return o != nil && o.Fn.MaxQueued != 0 && o.Fn.MaxConcurrent < 1
}
