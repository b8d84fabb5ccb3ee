package dotenv

import (
	"fmt"
	"regexp"
	"strings"
)

// escapes selects the backslash escapes that apply to a part of a value.
type escapes int

const (
	escapesPlain  escapes = iota // in a value without quotes: only \$
	escapesQuoted                // in double quotes: \n, \r, \t, and what a shell escapes there
	escapesAll                   // between quoted parts of a word: every character
)

// unescape decodes a backslash and the byte after it.
func (e escapes) unescape(seq string) string {
	c := seq[1:]
	switch {
	case c == "$":
		return c
	case e == escapesPlain:
		return seq
	case c == "\n":
		return "" // line continuation
	case e == escapesAll || strings.ContainsAny(c, "\\\"`"):
		return c
	}
	if i := strings.Index("nrt", c); i >= 0 {
		return "\n\r\t"[i : i+1]
	}
	return seq // as in "C:\data"
}

// These limit the nesting depth and byte length of a reference. Without them, parsing a large file
// could take minutes.
const (
	maxDepth     = 16
	maxReference = 4096
)

func (p *parser) expand(text string, e escapes) string { return p.replace(text, e, 0) }

// replace returns text with its escapes and references replaced.
func (p *parser) replace(text string, e escapes, depth int) string {
	var out strings.Builder
	for text != "" {
		i := strings.IndexAny(text, `\$`)
		if i < 0 || i+1 == len(text) || out.Len() > maxValue {
			break
		}
		out.WriteString(text[:i])
		text = text[i:]
		if text[0] == '$' {
			value, size := p.reference(text, e, depth)
			out.WriteString(value)
			text = text[size:]
			continue
		}
		out.WriteString(e.unescape(text[:2]))
		text = text[2:]
	}
	out.WriteString(text)
	return out.String()
}

var (
	variable      = regexp.MustCompile(`^\$([A-Za-z_]\w*)`)
	braced        = regexp.MustCompile(`^([A-Za-z_]\w*)(?s:(:?[-+?])(.*))?$`)
	upperCaseName = regexp.MustCompile(`^[A-Z0-9_]+$`)
)

// reference expands the reference at the start of text and returns the bytes consumed. A $ that
// starts no reference is literal.
func (p *parser) reference(text string, e escapes, depth int) (value string, size int) {
	if match := variable.FindStringSubmatch(text); match != nil {
		return p.get(match[1], match[0]), len(match[0])
	}
	end := closingBrace(text)
	if end < 0 || depth == maxDepth {
		return "$", 1
	}
	whole := text[:end+1]
	match := braced.FindStringSubmatch(text[2:end])
	if match == nil {
		p.note(harmless, "uses unsupported substitution syntax, which is left unexpanded")
		return whole, len(whole)
	}
	name, operator, argument := match[1], match[2], match[3]
	if operator == "" {
		return p.get(name, whole), len(whole)
	}
	value, set := p.find(name)
	if strings.HasPrefix(operator, ":") && value == "" {
		set = false
	}
	switch operator[len(operator)-1] {
	case '+':
		if !set {
			return "", len(whole)
		}
		return p.replace(argument, e, depth+1), len(whole)
	case '-':
		if !set {
			return p.replace(argument, e, depth+1), len(whole)
		}
	case '?':
		if !set {
			p.note(Required, strings.TrimSuffix("requires variable "+name+", which is not set: "+argument, ": "))
			return value, len(whole)
		}
	}
	p.inherit(name)
	return value, len(whole)
}

// closingBrace returns the index of the } that closes the ${ at the start of text, or -1.
func closingBrace(text string) int {
	if !strings.HasPrefix(text, "${") {
		return -1
	}
	open := 0
	for i := range min(len(text), maxReference) {
		switch {
		case text[i] == '{' && text[i-1] == '$':
			open++
		case text[i] == '}':
			if open--; open == 0 {
				return i
			}
		}
	}
	return -1
}

// find looks up a variable. The environment overrides the file, so a reference has the value that a program gets for that name.
func (p *parser) find(name string) (string, bool) {
	if value, ok := p.lookup(name); ok {
		return value, true
	}
	value, ok := p.file.Values[name]
	return value, ok
}

// unsetProblem does not name the variable, which may be part of a password.
const unsetProblem = "refers to an unset variable; set it, give it a default as in ${NAME:-}, or put a literal $ in single quotes"

// inherit notes that the current value includes that of name, if that one lacks the value of an unset variable.
func (p *parser) inherit(name string) {
	if _, overridden := p.lookup(name); p.incomplete[name] && !overridden {
		p.note(Unset, fmt.Sprintf("depends on line %d, which %s", p.file.Lines[name], unsetProblem))
	}
}

// get expands a reference without a default. An unset variable expands to "", unless its name has
// lowercase letters: that is more likely part of a password, and is kept verbatim.
func (p *parser) get(name, reference string) string {
	value, ok := p.find(name)
	if ok {
		p.inherit(name)
		return value
	}
	p.note(Unset, unsetProblem)
	if upperCaseName.MatchString(name) {
		return ""
	}
	return reference
}
