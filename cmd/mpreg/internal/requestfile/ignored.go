package requestfile

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/internal/nearest" //nolint:depguard // suggests names as a node does
	"github.com/mpreg/mpreg/internal/rpcerr"  //nolint:depguard // the errors of the node's parser
	"github.com/mpreg/mpreg/internal/tracing" //nolint:depguard // validates a trace as a node does
	"github.com/mpreg/mpreg/internal/wire"    //nolint:depguard // the node's parser decides what has an effect
)

// IgnoredFields lists the fields of a request that have no effect. A stored file still runs
// with them, but they are probably mistakes. A field that only
// spells out its default is not listed, and neither are "role" and "u", which every message has.
func IgnoredFields(data []byte) []IgnoredField {
	var l linter
	request := &scope{members: membersOf(string(data)), embed: func(object string) string { return object }}
	l.unwrap(request)
	l.checkRequest(request)
	return l.ignored
}

// A linter collects the ignored fields of one request.
type linter struct{ ignored []IgnoredField }

func (l *linter) report(s *scope, name, advice string) {
	l.ignored = append(l.ignored, IgnoredField{at: s.at, name: name, advice: advice})
}

// drop reports each member for which advise has advice. It removes them, so that none is reported twice.
func (l *linter) drop(s *scope, advise func(i int, m member) string) {
	for i := 0; i < len(s.members); {
		m := s.members[i]
		advice := advise(i, m)
		if advice == "" {
			i++
			continue
		}
		l.report(s, m.name, advice)
		s.members = s.replacing(i)
	}
}

// unwrap replaces a message of the original mpreg with the request in its member "rpc".
func (l *linter) unwrap(s *scope) {
	if s.value("cmds") != "null" || s.value("rpc") == "null" {
		return
	}
	l.checkDuplicates(s)
	for _, m := range s.members {
		if !slices.Contains([]string{"rpc", "role", "u"}, m.name) {
			l.report(s, m.name, `it is outside the request; move it into "rpc"`)
		}
	}
	s.members = membersOf(s.value("rpc"))
}

func (l *linter) checkRequest(s *scope) {
	l.drop(s, func(_ int, m member) string { return unsupportedFields[m.name] })
	l.checkNames(s, wire.RequestFields)
	l.checkChildren(s)
	if r, err := s.parse(s.members); err == nil {
		if r.HedgeMS > 0 && !r.Hedge {
			l.report(s, "hedge_ms", `add "hedge":true to the request`)
		}
		if r.Traceparent != "" && !tracing.ValidTraceparent(r.Traceparent) {
			l.report(s, "traceparent", "use the W3C format, as in 00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01")
		}
	}

	var mode string
	var commands []json.RawMessage
	_ = json.Unmarshal([]byte(s.value("refs")), &mode) // Parse reports wrong types
	_ = json.Unmarshal([]byte(s.value("cmds")), &commands)
	// Each command is parsed alone, so that the cost is linear in their number.
	embed := func(command string) string { return requestOf(mode, command) }
	for i, text := range commands {
		command := &scope{at: fmt.Sprintf("cmds[%d].", i), members: membersOf(string(text)), embed: embed}
		if mode != "strict" {
			l.drop(command, func(_ int, m member) string { return optionAdvice(m) })
		}
		l.checkNames(command, wire.CommandFields)
		l.checkChildren(command)
		l.checkOptions(command)
	}
}

func requestOf(mode, command string) string {
	return fmt.Sprintf(`{"refs":%q,"cmds":[%s]}`, mode, command)
}

// optionAdvice returns the advice for a member of a command outside strict mode, or "" if it sets no
// option. In those modes a node either rejects an option or ignores it.
func optionAdvice(m member) string {
	name := strings.ToLower(m.name)
	if !slices.Contains(wire.OptionFields, name) || m.value == "null" {
		return ""
	}
	advice := `it needs "refs":"strict" in the request`
	if name != m.name {
		advice += fmt.Sprintf(", and the spelling %q", name)
	}
	command := objectOf([]member{{"name", `"a"`}, {"fun", `"f"`}, {name, m.value}})
	if _, err := wire.ParseRequest([]byte(requestOf("strict", command))); err != nil {
		problem := strings.NewReplacer("malformed message: ", "", "cmds[0].", "").Replace(rpcerr.From(err).Message)
		advice += ", and " + problem
	}
	return advice
}

// checkNames reports and removes the members that are unknown, overridden, or ignored because of their case.
func (l *linter) checkNames(s *scope, known []string) {
	missing := slices.DeleteFunc(slices.Clone(known), func(name string) bool { return s.value(name) != "null" })
	var recognized []member
	for _, m := range s.members {
		if slices.Contains(known, strings.ToLower(m.name)) {
			recognized = append(recognized, m)
		} else {
			l.ignored = append(l.ignored, IgnoredField{at: s.at, name: m.name, meant: nearest.Field(m.name, missing)})
		}
	}
	s.members = recognized
	l.checkDuplicates(s)
	l.drop(s, func(i int, m member) string {
		lower := member{strings.ToLower(m.name), m.value}
		if m != lower && s.equivalent(s.replacing(i)) && !s.equivalent(s.replacing(i, lower)) {
			return fmt.Sprintf("it needs the spelling %q", lower.name)
		}
		return ""
	})
}

// checkDuplicates reports and removes the members that another one with the same name overrides.
func (l *linter) checkDuplicates(s *scope) {
	count := make(map[string]int)
	for _, m := range s.members {
		count[strings.ToLower(m.name)]++
	}
	l.drop(s, func(i int, m member) string {
		name := strings.ToLower(m.name)
		if count[name] == 1 || !s.equivalent(s.replacing(i)) {
			return ""
		}
		count[name]--
		return "another field with that name overrides it; keep only one"
	})
}

// checkChildren checks the objects within a request or a command. The values of arguments, fallbacks
// and defaults are data, which only the function interprets.
func (l *linter) checkChildren(s *scope) {
	for i, m := range s.members {
		switch strings.ToLower(m.name) {
		case "headers", "kwargs", "refs", "item_paths":
			l.checkDuplicates(s.child(i))
		case "optional":
			l.checkNames(s.child(i), []string{"after_ms", "fallback"})
		case "defaults":
			defaults := s.child(i)
			l.checkDuplicates(defaults)
			for j := range defaults.members {
				l.checkNames(defaults.child(j), []string{"value", "depth"})
			}
		}
	}
}

// checkOptions reports the valid options of a command that its references make useless.
func (l *linter) checkOptions(s *scope) {
	r, err := s.parse(s.members)
	if err != nil || r.Commands[0].Options == nil {
		return
	}
	cmd := &r.Commands[0]
	options := cmd.Options
	if options.Key != "" && cmd.Refs.Has(wire.KeyPath) {
		l.report(s, "key", `the reference at "/key" overrides it; keep only one`)
	}
	checkDefault := func(pointer string, path []string) {
		if _, ok := options.Defaults[pointer]; ok && len(path) == 0 {
			l.report(s, "defaults."+pointer, `its reference selects no field that could be omitted; add a path, or remove it`)
		}
	}
	for _, ref := range cmd.Refs {
		if !slices.Contains(options.ForEach, ref.Pointer) {
			checkDefault(ref.Pointer, slices.Concat(ref.Path, options.ItemPaths[ref.Pointer]))
			continue
		}
		checkDefault(ref.Pointer, options.ItemPaths[ref.Pointer])
		if ref.Pointer == options.ForEach[0] { // all of them refer to the same list
			checkDefault(wire.ListPath, ref.Path)
		}
	}
}
