package requestfile

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/internal/nearest" //nolint:depguard // suggests names as a node does
)

// The fields of a request and its commands, as in docs/protocol/json.md. Fields that
// ask for further messages besides the response are left out, because this
// command does not read such messages.
var (
	requestFields = []string{
		"role", "u", "cmds", "refs", "return", "timeout_ms", "traceparent", "headers", "cluster_id", "node",
		"return_intermediate_results", "include_execution_summary", "wait_for_route", "hedge", "hedge_ms",
	}
	commandFields = []string{
		"name", "fun", "args", "kwargs", "locs", "refs", "prefer", "key", "at_each", "for_each", "require_shards", "optional",
		"after", "item_paths", "defaults",
	}
)

// UnknownFields lists the fields of a request that have no effect. Nodes ignore
// unknown fields, as newer clients may send them. But a field in a file may be
// a typing error.
func UnknownFields(data []byte) []UnknownField {
	request := object(Body(data))
	var commands []map[string]json.RawMessage
	_ = json.Unmarshal(request["cmds"], &commands) // it was parsed before
	list := unknown(request, requestFields, "")
	for i, command := range commands {
		list = append(list, unknown(command, commandFields, fmt.Sprintf("cmds[%d].", i))...)
	}
	return list
}

// Body returns the request itself, which older clients have in a member rpc.
func Body(data []byte) []byte {
	request := object(data)
	if older, ok := request["rpc"]; ok && request["cmds"] == nil {
		return older
	}
	return data
}

func object(data []byte) (fields map[string]json.RawMessage) {
	_ = json.Unmarshal(data, &fields) // it was parsed before
	return fields
}

func unknown(fields map[string]json.RawMessage, known []string, at string) []UnknownField {
	has := func(name string) bool {
		for other := range fields {
			if strings.EqualFold(name, other) {
				return true
			}
		}
		return false
	}
	missing := slices.DeleteFunc(slices.Clone(known), has)
	var list []UnknownField
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		same := func(other string) bool { return strings.EqualFold(name, other) }
		if !slices.ContainsFunc(known, same) {
			list = append(list, UnknownField{at, name, meantField(name, missing)})
		}
	}
	return list
}

// UnknownField is a field of a request that has no effect.
type UnknownField struct {
	at, name string // at is the place of its object, such as "cmds[0]."
	meant    string // the field of the same object that the name most likely means, or ""
}

func (f UnknownField) String() string { return fmt.Sprintf("%q", f.at+f.name) }

// Question asks whether another field was meant, if there is one that is like it.
func (f UnknownField) Question() string {
	if f.meant == "" {
		return ""
	}
	return fmt.Sprintf(": did you mean %q?", f.meant)
}

// meantField returns the field that a name most likely means, or "". Many fields have
// short names, such as fun and cmds, and people write the whole word.
func meantField(name string, fields []string) string {
	if near := nearest.Name(name, fields); near != "" {
		return near
	}
	for _, field := range fields {
		if len(field) > 2 && (shortens(field, name) || strings.HasPrefix(field, strings.ToLower(name)+"_")) {
			return field
		}
	}
	return ""
}

// shortens reports whether a short name has the first letter of a word, and others of
// its letters in their order.
func shortens(short, word string) bool {
	word = strings.ToLower(word)
	if word == "" || short[0] != word[0] {
		return false
	}
	for _, letter := range short {
		_, after, ok := strings.Cut(word, string(letter))
		if !ok {
			return false
		}
		word = after
	}
	return true
}
