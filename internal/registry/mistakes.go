package registry

import (
	"fmt"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/internal/wire"
)

// Mistakes explains why a valid offer of this node probably does not do what its author meant. Each text names a remedy.
// Offers that share a mistake get the same text.
func (l *Local) Mistakes(offer *wire.Offer) (texts []string) {
	if loc, resource := conflictingLoc(offer.Locs, l.Resources()); loc != "" {
		texts = append(texts, fmt.Sprintf("a function that is registered at %s also gets the calls for %s, which is a resource of its node; "+
			"remove that resource, and give it as a loc to the functions that serve it", loc, resource))
	}
	if l.Registry.queuesWithoutLimit(offer) {
		texts = append(texts, fmt.Sprintf("MaxQueued does not limit the calls of %s, because none of them waits; add MaxConcurrent", offer.Name))
	}
	return texts
}

// conflictingLoc returns a loc and a resource that give the same key different values, or empty strings. A resource that is
// among the locs too is intended.
func conflictingLoc(locs, resources []string) (loc, resource string) {
	for _, resource := range resources {
		key, _, hasValue := strings.Cut(resource, "=")
		if !hasValue || slices.Contains(locs, resource) {
			continue
		}
		for _, loc := range locs {
			if strings.HasPrefix(loc, key+"=") {
				return loc, resource
			}
		}
	}
	return "", ""
}

// queuesWithoutLimit reports whether the function of an offer has MaxQueued, but no MaxConcurrent.
func (r *Registry) queuesWithoutLimit(offer *wire.Offer) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	o := r.exact(offer.Name, offer.Locs)
	return o != nil && o.Fn.MaxQueued != 0 && o.Fn.MaxConcurrent < 1
}
