package registry

import (
	"fmt"
	"slices"

	"github.com/mpreg/mpreg/internal/route"
)

func (r *Registry) nodeResources() []string {
	if p := r.resources.Load(); p != nil {
		return *p
	}
	return nil
}

func (r *Registry) setResources(resources []string) error {
	r.mu.Lock()
	defer r.unlock()
	for name, ix := range r.offers {
		for o := range ix.All() {
			if err := checkResources(o.Locs, resources); err != nil {
				return fmt.Errorf("function %q: %w", name, err)
			}
		}
	}
	r.resources.Store(&resources)
	return nil
}

// CheckLocs returns an error if the node's resources contradict the locs of an offer.
func (tx *Tx) CheckLocs(locs []string) error {
	return checkResources(locs, tx.registry.nodeResources())
}

// checkResources returns an error if a resource gives a key of an offer's locs another value. Both lists are sorted.
func checkResources(locs, resources []string) error {
	for _, loc := range locs {
		key := route.KeyOf(loc)
		first, _ := slices.BinarySearch(resources, key)
		for _, resource := range resources[first:] {
			if key == "" || route.KeyOf(resource) != key {
				break
			}
			if !slices.Contains(locs, resource) {
				return fmt.Errorf("it is at %s, and would also get the calls for %s, which is a resource of its node; "+
					"remove that resource, and give it as a loc to the functions that serve it", loc, resource)
			}
		}
	}
	return nil
}
