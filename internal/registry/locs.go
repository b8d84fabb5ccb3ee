package registry

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// MaxCallLocs is the maximum number of locs in a [wire.Command].
const MaxCallLocs = 256

// SortedSet sorts and deduplicates list in place and returns the result.
func SortedSet(list []string) []string {
	slices.Sort(list)
	return slices.Compact(list)
}

// ContainsAll reports whether locs has all the required ones.
func ContainsAll(locs, required []string) bool {
	return !slices.ContainsFunc(required, func(loc string) bool { return !slices.Contains(locs, loc) })
}

// LocSet returns a sorted, deduplicated copy of locs. It fails if there are too many or one is
// invalid.
func LocSet(locs []string) ([]string, error) {
	set := slices.Clone(locs)
	if set == nil {
		set = []string{}
	}
	slices.Sort(set)
	set = slices.Compact(set)
	if len(set) > wire.MaxLocs {
		return nil, fmt.Errorf("too many locs: %d (limit %d)", len(set), wire.MaxLocs)
	}
	for _, loc := range set {
		if err := CheckName("loc", loc); err != nil {
			return nil, err
		}
	}
	return set, nil
}

// DescribeLocs formats locs for an error message.
func DescribeLocs(locs []string) string {
	if len(locs) == 0 {
		return "without locs"
	}
	return "with locs " + quoteLocs(locs)
}

// quoteLocs formats the first few locs. A request may get one message per command or pattern.
func quoteLocs(locs []string) string {
	const maxQuoted = 8
	if len(locs) > maxQuoted {
		return fmt.Sprintf("%q and %d more", locs[:maxQuoted], len(locs)-maxQuoted)
	}
	return fmt.Sprintf("%q", locs)
}

// NoProviderError returns the error for a call that matches no offer. offers lists the locs of the
// function's closest offers; the error names the locs that the closest of them lacks.
func NoProviderError(name string, locs []string, offers [][]string) *rpcerr.Error {
	if len(offers) == 0 || len(locs) == 0 { // any offer would match, so those are newer than the call
		return rpcerr.NoProvider("no node provides function %q", name)
	}
	closest := slices.MinFunc(offers, func(a, b []string) int {
		return cmp.Compare(len(missingLocs(locs, a)), len(missingLocs(locs, b)))
	})
	missing := missingLocs(locs, closest)
	hint := ""
	if slices.ContainsFunc(missing, func(loc string) bool { return strings.HasSuffix(loc, "*") }) {
		hint = "; * is a wildcard only in a fan-out: use AtEach (at_each, --each or ?each=)"
	}
	e := rpcerr.NoProvider(
		"no node provides function %q %s; the closest match, registered %s, lacks %s%s",
		name, DescribeLocs(locs), DescribeLocs(closest), quoteLocs(missing), hint)
	e.Details["missing_locs"], e.Details["closest_offer"] = missing, closest
	return e
}

// missingLocs returns the locs that are not in has.
func missingLocs(locs, has []string) []string {
	var missing []string
	for _, loc := range locs {
		if !slices.Contains(has, loc) {
			missing = append(missing, loc)
		}
	}
	return missing
}
