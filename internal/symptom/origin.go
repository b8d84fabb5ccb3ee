package symptom

import "cmp"

// An origin finds what most of some calls have in common.
type origin struct{ node, loc, source majority }

func (o *origin) add(s *sample) {
	o.node.add(s.Node)
	o.loc.add(s.Loc)
	o.source.add(cmp.Or(s.Caller, s.Source))
}

func (o *origin) describe() string {
	text := o.node.after("on") + o.loc.after("at") + o.source.after("for the caller")
	if text == "" {
		return ""
	}
	return " Most of those run" + text + "."
}

// A majority is a Boyer-Moore vote.
type majority struct {
	leader      string
	lead, votes int
}

func (m *majority) add(name string) {
	m.votes++
	if m.lead == 0 {
		m.leader = name
	}
	if m.leader == name {
		m.lead++
	} else {
		m.lead--
	}
}

// after returns the leader after a preposition, or nothing unless its lead is clear.
func (m *majority) after(preposition string) string {
	if m.leader == "" || 2*m.lead <= m.votes {
		return ""
	}
	return " " + preposition + " " + m.leader
}
