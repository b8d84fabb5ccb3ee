package diagnosis_test

import (
	"testing"
	"time"

	"github.com/mpreg/mpreg"
)

func TestNodeStates(t *testing.T) {
	silent := func(failures int) node {
		return with(alive("a"), func(n *node) { n.Failure, n.Failures = "timed out", failures })
	}
	at := func(url string, n node) node { return with(n, func(n *node) { n.Member.URLs = []string{url} }) }
	started := func(since time.Duration) node {
		return with(alive("a"), func(n *node) { n.Member.Incarnation, n.Member.Since = 1, ago(since) })
	}
	dead := gone("a", mpreg.MemberDead, time.Minute)
	const isDead = "critical: Node a is dead. a died 1 min ago."
	check(t, map[string]scenario{
		"one missed response":  {[]node{silent(1)}, nil},
		"two missed responses": {[]node{silent(2)}, []string{"warning: Node a is not responding. Figures are incomplete: timed out"}},
		"several states": {
			[]node{dead, gone("b", mpreg.MemberSuspect, 3*time.Second), gone("c", mpreg.MemberLeft, 0), gone("d", mpreg.MemberDead, 2*time.Minute)},
			[]string{"critical: 2 nodes are dead: a, d. d died 2 min ago.", "warning: Node b is suspect. Other nodes have not reached b for 3.0 s."},
		},
		"restarted at the same URL":       {[]node{at("ws://x", dead), at("ws://x", alive("b"))}, nil},
		"restarted under the same name":   {[]node{at("ws://x", dead), at("ws://y", started(time.Second))}, nil},
		"restarted, and dead again":       {[]node{at("ws://x", gone("a", mpreg.MemberDead, 2*time.Minute)), at("ws://x", dead)}, []string{isDead}},
		"a namesake that was there first": {[]node{at("ws://x", dead), at("ws://y", started(time.Hour))}, []string{isDead}},
	})
}
