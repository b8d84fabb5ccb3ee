package access

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/registry"
)

// reportUselessPatterns reports the first pattern of node_call that can match no function. It is no error, because it grants
// nothing, and stored files may have any text there.
func (p *policy) reportUselessPatterns(c *caller) {
	for i, pattern := range c.NodeCall {
		shortestMatch := strings.ReplaceAll(pattern, "*", "")
		if shortestMatch == "" && pattern != "" { // matches every name
			continue
		}
		if err := registry.CheckName("the name", shortestMatch); err != nil {
			p.report(hook.SecurityWarning{
				Setting: "pattern in node_call of " + c.Name,
				Problem: fmt.Sprintf("pattern %d of node_call of %q can match no function: %v", i+1, c.Name, err),
				Fix:     "correct or remove that pattern",
			})
			return
		}
	}
}

// collectLimitedNodes adds the entries that have node_call to p.limited. If a limited node could escape its limit with the
// token of another node, it returns an error, or denies that node if the file must open.
func (p *policy) collectLimitedNodes(mustOpen bool) error {
	for _, c := range p.callers {
		if c.NodeCall != nil {
			c.enforced = !p.trial
			p.limited = append(p.limited, c)
		}
	}
	if len(p.limited) == 0 {
		return nil
	}
	const cause, fix = "may join with a token, which every other node would see and could reuse", "remove its token and claims, or its node = true"
	for c := p.nodeWithToken(); c != nil; c = p.nodeWithToken() {
		if !mustOpen {
			return fmt.Errorf("node_call requires that nodes join only by certificate, but %q %s: %s", c.Name, cause, fix)
		}
		p.deny(c, "the file has node_call, and it "+cause, fix)
	}
	for _, c := range p.limited {
		p.reportUselessPatterns(c)
		p.passOnLimit(c)
	}
	return nil
}

// passOnLimit reports the node_call of limited if its service may not get that entry, and applies it to the entries that
// the service may get instead.
func (p *policy) passOnLimit(limited *caller) {
	problem, fix := p.limitFault(limited)
	if problem == "" {
		return
	}
	candidates := p.callers
	isMalformed := spellingFix(limited.Certificate) != ""
	if !isMalformed { // its certificates reach no later entry
		candidates = candidates[:slices.Index(candidates, limited)]
	}
	var heirs []string
	for _, c := range candidates {
		isFallback := c.hasWildcard() && c.NodeCall == nil
		takesPrecedence := !isMalformed && (c.covers(limited) || c.mayShadow(limited))
		// A client's rules know no trial, so its entry inherits only a limit that is enforced.
		if (isFallback || takesPrecedence) && c.denial == nil && (c.Node || !p.trial) {
			c.inherited = append(c.inherited, limited)
			heirs = append(heirs, strconv.Quote(c.Name))
		}
	}
	fault := hook.SecurityWarning{Setting: "node_call of " + limited.Name, Problem: fmt.Sprintf("node_call of %q %s", limited.Name, problem), Fix: fix}
	switch {
	case len(heirs) > 0:
		fault.Problem += "; it therefore limits " + abridge(heirs) + " too"
		p.report(fault)
	case limited.denial == nil:
		p.idleLimits = append(p.idleLimits, fault)
	}
}

// limitFault returns why the service of a limited entry may get another one, and how to fix that. Both are empty if it
// has no such fault.
func (p *policy) limitFault(limited *caller) (problem, fix string) {
	if limited.Certificate == "" { // it is denied
		return "", ""
	}
	if cause, fix := p.checkPattern(limited); cause != "" {
		return "never applies as written, because " + cause, fix
	}
	first := p.firstCaller(func(c *caller) bool { return c == limited || c.mayShadow(limited) })
	if first == limited {
		return "", ""
	}
	return fmt.Sprintf("might not apply as written, because the earlier entry %q may match its certificate first", first.Name),
		fmt.Sprintf("move %q above %q", limited.Name, first.Name)
}

func (c *caller) hasWildcard() bool { return strings.Contains(c.Certificate, "*") }

// mayShadow reports whether c, as an earlier entry, could match the certificate of the node that limited is meant for. That
// node would then join as c, without its limit. A certificate can have several names, so any wildcard in c could match it.
// But if limited has a wildcard too, it is meant only for the nodes that earlier entries do not match.
func (c *caller) mayShadow(limited *caller) bool {
	return c.Node && c.denial == nil && c.hasWildcard() && !limited.hasWildcard()
}

// nodeWithToken returns an entry that may join with a token or a JWT, or nil.
func (p *policy) nodeWithToken() *caller {
	return p.firstCaller(func(c *caller) bool { return c.Node && c.denial == nil && len(c.tokens)+len(c.rules) > 0 })
}

// keepLimitsOfRemovedNodes copies to p the limits of the nodes that the previous version of the file admitted, and p does not.
// Such a node can still call for a moment, or through a node with an older file, and its removal must not lift its limit.
// Limits that were on trial are not kept. None are kept if p lets nodes join by token, because it cannot tell those apart.
func (p *policy) keepLimitsOfRemovedNodes(previous *policy) {
	if p.nodeWithToken() != nil {
		return
	}
	for _, c := range previous.limited {
		if c.enforced && p.nodeEntry(c.Name) == nil {
			p.limited = append(p.limited, c)
		}
	}
}
