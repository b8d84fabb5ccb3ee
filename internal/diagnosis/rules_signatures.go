package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/health"
)

// Signatures that differ are no problem by themselves. They do during a rollout and between languages, and a call
// goes to a provider whose signature fits. They become one if a call has no such choice, as in a fan-out.

// signatures returns the function's providers by signature. It omits those that declare none.
func (f *function) signatures() map[string][]provider {
	if all := f.bySignatureText(); len(all) != 1 {
		return all
	}
	return f.byParameterTypes()
}

func (f *function) bySignatureText() map[string][]provider {
	all := make(map[string][]provider)
	for _, p := range f.providers {
		if p.Signature != "" {
			all[p.Signature] = append(all[p.Signature], p)
		}
	}
	return all
}

// byParameterTypes groups providers whose signatures read the same, as "(main.Order) int" does whatever the fields
// of Order are. It omits those that have not been described.
func (f *function) byParameterTypes() map[string][]provider {
	variants := make(map[string]string)          // names by schemas
	byLocs := make(map[string]map[string]string) // names by locs and node; the node is empty if all agree
	for i := range f.described {
		d := &f.described[i]
		schemas := fmt.Sprintf("%s %s", d.Params, d.Keywords)
		if variants[schemas] == "" {
			variants[schemas] = fmt.Sprintf("%.200s with parameter types #%d", d.Signature, len(variants)+1)
		}
		name, locs := variants[schemas], Key("", d.Locs)
		if byLocs[locs] == nil {
			byLocs[locs] = make(map[string]string)
		}
		if len(d.Nodes) == 0 {
			byLocs[locs][""] = name
		}
		for _, node := range d.Nodes {
			byLocs[locs][node] = name
		}
	}
	all := make(map[string][]provider)
	for _, p := range f.providers {
		byNode := byLocs[Key("", p.Locs)]
		if name := cmp.Or(byNode[p.node.Member.Name], byNode[""]); name != "" {
			all[name] = append(all[name], p)
		}
	}
	return all
}

// signatureMismatch returns what to report in place of some rejected calls, or nil unless different signatures
// explain them.
func (f *function) signatureMismatch(rejected *finding) *finding {
	all := f.signatures()
	if len(all) < 2 {
		return nil
	}
	odd := f.rejecting(all, rejected.shards)
	if len(odd) == 0 || len(odd) == len(all) { // arguments that fit no signature are the caller's mistake
		return nil
	}
	var nodes []*Node
	for _, signature := range odd {
		nodes = append(nodes, nodesOf(all[signature])...)
	}
	return &finding{
		kind: Signature, predicate: "has a different signature", critical: rejected.critical, shards: rejected.shards, nodes: nodes,
		detail: describeSignatures(all, odd) + " " + rejected.detail,
		quotes: isInvalidArgument,
	}
}

func isInvalidArgument(e *RecentError) bool { return e.Code == mpreg.InvalidArgument }

// rejecting returns the signatures that reject calls, sorted. Errors name their nodes. If the caller may not read
// them, it goes by the shards that reject calls, or else by the providers on which no call succeeds.
func (f *function) rejecting(all map[string][]provider, shards []*shard) []string {
	affected := newShardSet(shards)
	rejectedOn := f.invalidArgumentsByNode(affected)
	rejects := func(p provider) bool {
		switch {
		case !affected.matches(p.Locs) && !affected.matches(p.node.Member.Resources):
			return false
		case len(f.errors) > 0:
			return rejectedOn[p.node.Member.Name]
		case len(shards) > 0 && len(shards) < len(f.shards):
			return true
		}
		return f.onNode[p.node] == nil || f.onNode[p.node].Succeeded == 0
	}
	return filter(slices.Sorted(maps.Keys(all)), func(signature string) bool { return slices.ContainsFunc(all[signature], rejects) })
}

// invalidArgumentsByNode returns the names of the nodes that have rejected arguments at about the time of the last
// such error. Earlier mistakes say nothing about the current ones.
func (f *function) invalidArgumentsByNode(shards *shardSet) map[string]bool {
	const sameIncident = 10 * time.Second
	errors := filter(f.errors, func(e *RecentError) bool { return isInvalidArgument(e) && shards.matches(e.Locs) })
	nodes := make(map[string]bool)
	for _, e := range errors {
		if errors[0].Time.Sub(e.Time) < sameIncident {
			nodes[e.Node] = true
		}
	}
	return nodes
}

// ownSignature describes the signatures if some nodes, and only those, have one that the others lack.
func (f *function) ownSignature(nodes []*Node) string {
	all := f.signatures()
	if len(all) < 2 {
		return ""
	}
	wanted := setOf(nodes)
	for _, signature := range slices.Sorted(maps.Keys(all)) {
		if maps.Equal(setOf(nodesOf(all[signature])), wanted) {
			return "Its signature differs: " + describeSignatures(all, []string{signature})
		}
	}
	return ""
}

// describeSignatures says which nodes have which signature, the odd ones first.
func describeSignatures(all map[string][]provider, odd []string) string {
	const shown = 4
	isOdd := setOf(odd)
	others := filter(slices.Sorted(maps.Keys(all)), func(signature string) bool { return !isOdd[signature] })
	signatures := slices.Concat(odd, others)
	var parts []string
	for _, signature := range signatures[:min(len(signatures), shown)] {
		nodes := nodesOf(all[signature])
		parts = append(parts, fmt.Sprintf("%s on %s (%s)", signature, health.Abbreviate(nodeNames(nodes)), versions(nodes)))
	}
	if len(signatures) > shown {
		parts = append(parts, fmt.Sprintf("%d more", len(signatures)-shown))
	}
	return strings.Join(parts, "; ") + "."
}

// versions names the builds of some nodes.
func versions(nodes []*Node) string {
	names := make([]string, len(nodes))
	for i, n := range nodes {
		names[i] = cmp.Or(strings.Trim(n.Status.Version, "()"), "unknown") // Go's placeholder is "(devel)"
	}
	return "build " + health.Abbreviate(names)
}

func nodesOf(providers []provider) []*Node {
	nodes := make([]*Node, len(providers))
	for i, p := range providers {
		nodes[i] = p.node
	}
	return nodes
}

func setOf[T comparable](items []T) map[T]bool {
	set := make(map[T]bool, len(items))
	for _, item := range items {
		set[item] = true
	}
	return set
}
