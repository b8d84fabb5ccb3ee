package chaos_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
)

// An oracle decides whether the probes of a finished run were served as they should have been.
type oracle struct {
	*deployment
	ledger   *ledger
	timeline *timeline
	probes   []*probe
}

// maxReported limits the failures that a run describes in full.
const maxReported = 4

// judge fails the test for each failure that has no excuse, and counts the others.
func (o *oracle) judge(t *testing.T, sum *availability) {
	unexcused := 0
	for _, p := range o.probes {
		sum.calls++
		var texts []string
		for _, f := range o.failures(p) {
			i := slices.IndexFunc(excuses, func(e excuse) bool { return e.applies(o, f) })
			if i >= 0 {
				addAll(&sum.excused, map[string]int{excuses[i].name: 1})
				continue
			}
			texts = append(texts, f.text)
		}
		if texts == nil {
			continue
		}
		unexcused++
		if unexcused <= maxReported {
			t.Errorf("%s\n  %s", strings.Join(texts, "\n"), p.describe(o.ledger))
		}
	}
	sum.failed += unexcused
	if unexcused > 0 {
		t.Errorf("%d of %d calls failed without an excuse", unexcused, len(o.probes))
	}
}

// failures returns everything that was wrong with a probe.
func (o *oracle) failures(p *probe) (all []failure) {
	if p.rejected != nil {
		all = o.failures(p.rejected)
	}
	if p.err != nil {
		return append(all, failure{probe: p, cause: p.err, node: anyNode, text: fmt.Sprintf("failed: %v %v", p.err, p.err.Details)})
	}
	for _, bad := range p.bad {
		all = append(all, failure{probe: p, node: anyNode, text: "wrong: " + bad.text})
	}
	if bound := o.bound(p, o.timeline, o.competitors(p)); p.took > bound {
		text := fmt.Sprintf("late: took %v, want at most %v", p.took, bound)
		all = append(all, failure{probe: p, node: anyNode, late: true, text: text})
	}
	if p.graph.shape == callAllShape {
		all = append(all, o.missingReplies(p)...)
	}
	return all
}

// missingReplies returns a failure for each provider from which a CallAll has no result.
func (o *oracle) missingReplies(p *probe) (all []failure) {
	for node := range o.nodes {
		err, replied := p.replies[nodeName(node)]
		cause, _ := errors.AsType[*mpreg.Error](err)
		switch {
		case err != nil:
			all = append(all, failure{probe: p, cause: cause, node: node, text: fmt.Sprintf("CallAll failed on %s: %v", nodeName(node), err)})
		case !replied && p.graph.commands[0].function.providedBy(node):
			all = append(all, failure{probe: p, node: node, text: fmt.Sprintf("CallAll has no reply from %s", nodeName(node))})
		}
	}
	return all
}

// competitors returns the other probes that used the limited function while p did.
func (o *oracle) competitors(p *probe) (others []*probe) {
	if o.limitedCalls(p.graph) == 0 {
		return nil
	}
	for _, other := range o.probes {
		overlaps := other.at <= p.end() && p.at <= other.end()
		if other != p && overlaps && o.limitedCalls(other.graph) > 0 {
			others = append(others, other)
		}
	}
	return others
}
