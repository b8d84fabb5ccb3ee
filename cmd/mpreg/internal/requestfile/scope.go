package requestfile

import (
	"reflect"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/jsontext" //nolint:depguard // reads objects as a node does
	"github.com/mpreg/mpreg/internal/wire"     //nolint:depguard // the node's parser decides what has an effect
)

// A member is a field of a JSON object. Its value is JSON text.
type member struct{ name, value string }

// A scope is one object in a request file. It can parse variants of that object, which shows whether
// a member has an effect without repeating the parser's rules for case and for duplicates.
type scope struct {
	at      string   // at is the path of the object, such as "cmds[0]."
	members []member // members are in the order of the file, and may repeat a name

	// embed returns a request in which the given text takes the place of the object.
	embed func(object string) string
}

// membersOf returns the members of a JSON object, or none for another value.
func membersOf(text string) (members []member) {
	text = strings.TrimSpace(text)
	if !strings.HasPrefix(text, "{") {
		return nil
	}
	data := []byte(text)
	jsontext.WalkObject(data, 0, codec.MaxDepth, func(key []byte, start int) int {
		end := jsontext.SkipValue(data, start, codec.MaxDepth)
		if end >= 0 {
			members = append(members, member{jsontext.Unquote(key), text[start:end]})
		}
		return end
	})
	return members
}

// objectOf is the inverse of membersOf.
func objectOf(members []member) string {
	fields := make([]string, len(members))
	for i, m := range members {
		fields[i] = string(jsontext.AppendQuoted(nil, m.name)) + ":" + m.value
	}
	return "{" + strings.Join(fields, ",") + "}"
}

// value returns the value of the last member that has a name, in any case. It returns null if there is none.
func (s *scope) value(name string) string {
	for _, m := range slices.Backward(s.members) {
		if strings.EqualFold(m.name, name) {
			return m.value
		}
	}
	return "null"
}

// replacing returns a copy of the members in which the given ones, if any, take the place of member i.
func (s *scope) replacing(i int, with ...member) []member {
	return slices.Concat(s.members[:i], with, s.members[i+1:])
}

// child returns the scope of the value of member i.
func (s *scope) child(i int) *scope {
	m := s.members[i]
	embed := func(object string) string {
		return s.embed(objectOf(s.replacing(i, member{m.name, object})))
	}
	return &scope{at: s.at + m.name + ".", members: membersOf(m.value), embed: embed}
}

// parse returns the request that a node would read if the object had the given members.
func (s *scope) parse(members []member) (*wire.Request, error) {
	return wire.ParseRequest([]byte(s.embed(objectOf(members))))
}

// equivalent reports whether the request is valid, and would be the same with the given members.
func (s *scope) equivalent(members []member) bool {
	actual, err := s.parse(s.members)
	if err != nil {
		return false
	}
	variant, err := s.parse(members)
	if err != nil {
		return false
	}
	actual.Ignored, variant.Ignored = nil, nil
	return reflect.DeepEqual(actual, variant)
}
