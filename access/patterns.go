package access

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// patterns is a list of patterns that finds a match without trying each. A generated file may name thousands of
// functions. It is immutable, and the zero value is empty.
//
// Each pattern is filed under one of its literals: the one that the fewest other patterns have.
type patterns struct {
	list      []string
	byLiteral map[literal][]int // ascending indexes into list
	probes    []probe           // the distinct positions and lengths of those literals
}

// maxScannedPatterns is the length up to which trying each pattern of a list is cheaper than using its index.
const maxScannedPatterns = 3

// A literal is a part of a pattern between its wildcards. Every text that the pattern matches has it at that position.
type literal struct {
	position position
	text     string
}

// A position says where in a text a literal is.
type position uint8

const (
	whole position = iota
	prefix
	suffix
	anywhere
)

type probe struct {
	position position
	length   int // 0 for whole
}

func newPatterns(list []string) patterns {
	uses := make(map[literal]int, len(list))
	for _, pattern := range list {
		for _, l := range literalsOf(pattern) {
			uses[l]++
		}
	}
	p := patterns{list: list, byLiteral: make(map[literal][]int, len(list))}
	probed := make(map[probe]bool)
	for i, pattern := range list {
		l := slices.MinFunc(literalsOf(pattern), func(a, b literal) int { return cmp.Compare(uses[a], uses[b]) })
		p.byLiteral[l] = append(p.byLiteral[l], i)
		if next := l.probe(); !probed[next] {
			probed[next] = true
			p.probes = append(p.probes, next)
		}
	}
	return p
}

// literalsOf returns at least one literal, the cheapest to look for first.
func literalsOf(pattern string) []literal {
	parts := strings.Split(pattern, "*")
	last := len(parts) - 1
	if last == 0 {
		return []literal{{whole, pattern}}
	}
	list := []literal{{prefix, parts[0]}, {suffix, parts[last]}}
	for _, part := range parts[1:last] {
		list = append(list, literal{anywhere, part})
	}
	list = slices.DeleteFunc(list, func(l literal) bool { return l.text == "" })
	if len(list) == 0 {
		return []literal{{prefix, ""}}
	}
	return list
}

func (l literal) probe() probe {
	if l.position == whole {
		return probe{}
	}
	return probe{l.position, len(l.text)}
}

// first returns the first pattern that matches text, or "".
func (p *patterns) first(text string) string {
	if len(p.list) <= maxScannedPatterns {
		for _, pattern := range p.list {
			if matches(pattern, text) {
				return pattern
			}
		}
		return ""
	}
	found := len(p.list)
	try := func(l literal) {
		for _, i := range p.byLiteral[l] {
			if i >= found {
				return
			}
			if matches(p.list[i], text) {
				found = i
			}
		}
	}
	for _, next := range p.probes {
		switch n := next.length; {
		case n > len(text):
		case next.position == whole:
			try(literal{whole, text})
		case next.position == prefix:
			try(literal{prefix, text[:n]})
		case next.position == suffix:
			try(literal{suffix, text[len(text)-n:]})
		default:
			for start := range len(text) - n + 1 {
				try(literal{anywhere, text[start : start+n]})
			}
		}
	}
	if found == len(p.list) {
		return ""
	}
	return p.list[found]
}

// names reports whether text is in the list as it is, and not only matched by a wildcard.
func (p *patterns) names(text string) bool { return p.byLiteral[literal{whole, text}] != nil }

// String lists the first patterns, for the reason of a rejection.
func (p *patterns) String() string { return abridge(p.list) }

// abridge joins the first elements of a list, which may have thousands in a generated file.
func abridge(list []string) string {
	const maxListed = 32
	if len(list) > maxListed {
		return fmt.Sprintf("%s and %d more", strings.Join(list[:maxListed], ", "), len(list)-maxListed)
	}
	return strings.Join(list, ", ")
}

// matches reports whether pattern matches all of text. A * matches any substring.
func matches(pattern, text string) bool {
	part, pattern, wild := strings.Cut(pattern, "*")
	rest, ok := strings.CutPrefix(text, part)
	if !ok || !wild {
		return ok && rest == ""
	}
	for {
		part, pattern, wild = strings.Cut(pattern, "*")
		if !wild {
			return strings.HasSuffix(rest, part)
		}
		if _, rest, ok = strings.Cut(rest, part); !ok {
			return false
		}
	}
}

// ContainsAll reports whether each of locs matches a pattern.
func (p *patterns) ContainsAll(locs []string) bool {
	return !slices.ContainsFunc(locs, func(loc string) bool { return p.first(loc) == "" })
}
