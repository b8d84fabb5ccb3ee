package access

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"

	"github.com/mpreg/mpreg/internal/textfile"
)

// Keys are distinct in TOML if they differ in case, but the decoder gives them the same field, and lets the last one win:
// [[Caller]] would delete every [[caller]] above it, and At would replace at. Such files must open, so this file takes a
// document apart and decodes each spelling on its own.

// document is the TOML structure of an access file.
type document struct {
	Audit  []string `toml:"audit"`
	Caller []caller `toml:"caller"`
	JWT    *issuer  `toml:"jwt"`

	NodeCallTrial bool `toml:"node_call_trial"` // node_call only logs
}

// An outline is the sections of an access file.
type outline struct {
	top     section
	jwt     section   // nil if there is none
	callers []section // in the order of the file

	lists map[string]bool // the spellings of the key under which entries are listed
}

// A section is the top level, the [jwt] table or an entry. It has the spellings of each key, by the key in lower case.
type section map[string][]*spelling

// A spelling is the value that a key has under one way to write it and its section.
type spelling struct {
	section, key string
	text         []byte // a TOML document, relative to the section
}

// parseOutline checks the syntax, keys and types of an access file, and splits it into sections.
func parseOutline(text []byte) (*outline, error) {
	if err := toml.NewDecoder(bytes.NewReader(text)).DisallowUnknownFields().Decode(new(document)); err != nil {
		return nil, cmp.Or(textfile.CheckUTF8(text), explained(err))
	}
	o := &outline{top: section{}, lists: make(map[string]bool)}
	var parser unstable.Parser
	var header []keyPart
	for parser.Reset(text); parser.NextExpression(); {
		if expression := parser.Expression(); expression.Kind == unstable.KeyValue {
			o.assign(&parser, header, expression)
		} else {
			header = keyOf(&parser, expression)
			o.open(header, expression.Kind == unstable.ArrayTable)
		}
	}
	return o, parser.Error()
}

// A keyPart is one part of a dotted key.
type keyPart struct {
	name   string
	source string // with its quotes
	end    uint32 // its offset in the file
}

func keyOf(parser *unstable.Parser, expression *unstable.Node) (key []keyPart) {
	for parts := expression.Key(); parts.Next(); {
		part := parts.Node()
		key = append(key, keyPart{string(part.Data), string(parser.Raw(part.Raw)), part.Raw.Offset + part.Raw.Length})
	}
	return key
}

func joinKey(key []keyPart) string {
	sources := make([]string, len(key))
	for i, part := range key {
		sources[i] = part.source
	}
	return strings.Join(sources, ".")
}

// open handles the header of a table, or of an element of a list of tables.
func (o *outline) open(header []keyPart, isElement bool) {
	if len(header) == 1 && isElement {
		o.lists[header[0].name] = true
		o.callers = append(o.callers, section{})
		return
	}
	s, start := o.sectionOf(header)
	switch {
	case start == len(header):
	case isElement:
		s.add(header, start, "[["+joinKey(header[start:])+"]]")
	default:
		s.add(header, start, "["+joinKey(header[start:])+"]")
	}
}

// assign handles a key and its value in the table with the given header.
func (o *outline) assign(parser *unstable.Parser, header []keyPart, pair *unstable.Node) {
	key := append(slices.Clip(header), keyOf(parser, pair)...)
	if len(key) == 1 && strings.EqualFold(key[0].name, "caller") && pair.Value().Kind == unstable.Array {
		o.lists[key[0].name] = true
		for entries := pair.Value().Children(); entries.Next(); {
			o.open(key, true)
			o.assignAll(parser, key, entries.Node())
		}
		return
	}
	s, start := o.sectionOf(key)
	if start == len(key) {
		o.assignAll(parser, key, pair.Value())
		return
	}
	value := parser.Data()[key[len(key)-1].end : pair.Raw.Offset+pair.Raw.Length] // from the equals sign on
	s.add(key, start, joinKey(key[max(start, len(header)):])+string(value))
}

// assignAll handles the keys of an inline table.
func (o *outline) assignAll(parser *unstable.Parser, header []keyPart, table *unstable.Node) {
	for pairs := table.Children(); pairs.Next(); {
		o.assign(parser, header, pairs.Node())
	}
}

// sectionOf returns the section of a key, and the index of its first part within that section.
func (o *outline) sectionOf(key []keyPart) (s section, start int) {
	switch strings.ToLower(key[0].name) {
	case "caller":
		if len(o.callers) == 0 { // as with [caller]
			o.lists[key[0].name] = true
			o.callers = append(o.callers, section{})
		}
		return o.callers[len(o.callers)-1], 1
	case "jwt":
		if o.jwt == nil {
			o.jwt = section{}
		}
		return o.jwt, 1
	}
	return o.top, 0
}

// add appends a line to the spelling of key[start].
func (s section) add(key []keyPart, start int, line string) {
	name := strings.ToLower(key[start].name)
	i := slices.IndexFunc(s[name], func(other *spelling) bool { return other.section == key[0].name && other.key == key[start].name })
	if i < 0 {
		i = len(s[name])
		s[name] = append(s[name], &spelling{section: key[0].name, key: key[start].name})
	}
	s[name][i].text = append(s[name][i].text, line+"\n"...)
}

// repetition returns which key s has more than once, as a clause, or "".
func (s section) repetition() string {
	for _, name := range slices.Sorted(maps.Keys(s)) {
		switch all := s[name]; {
		case len(all) == 1:
		case all[0].key == all[1].key:
			return fmt.Sprintf("it has %s under both %s and %s", all[0].key, all[0].section, all[1].section)
		default:
			return fmt.Sprintf("it has both %s and %s", all[0].key, all[1].key)
		}
	}
	return ""
}

// readings decodes s. There is more than one result only if s repeats a key. Each of its values is then in some result.
func readings[T any](s section) (all []*T, err error) {
	for i, count := 0, 1; i < count; i++ {
		reading := new(T)
		for _, spellings := range s {
			count = max(count, len(spellings))
			if err := toml.Unmarshal(spellings[min(i, len(spellings)-1)].text, reading); err != nil {
				return nil, explained(err)
			}
		}
		all = append(all, reading)
	}
	return all, nil
}
