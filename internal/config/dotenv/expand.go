package dotenv

import (
	"regexp"
	"strings"
)

// escapes says which characters a backslash changes in a part of a value.
type escapes int

const (
	escapesPlain  escapes = iota // in a value without quotes: only \$
	escapesQuoted                // in double quotes: \n, \r, \t, and what a shell escapes there
	escapesAll                   // between quoted parts of a word: every character
)

// escaped returns what two bytes stand for of which the first is a backslash.
func (e escapes) escaped(two string) string {
	c := two[1:]
	switch {
	case c == "$":
		return c
	case e == escapesPlain:
		return two
	case c == "\n":
		return "" // the value goes on in the next line
	case e == escapesAll || strings.ContainsAny(c, "\\\"`"):
		return c
	}
	if i := strings.Index("nrt", c); i >= 0 {
		return "\n\r\t"[i : i+1]
	}
	return two // as in "C:\data"
}

// maxDepth bounds references within the default of a reference, and maxReference the
// bytes of a reference: otherwise a large file could take minutes.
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
		out.WriteString(e.escaped(text[:2]))
		text = text[2:]
	}
	out.WriteString(text)
	return out.String()
}

var (
	variable = regexp.MustCompile(`^\$([A-Za-z_]\w*)`)
	braced   = regexp.MustCompile(`^([A-Za-z_]\w*)(?s:(:?[-+?])(.*))?$`)
	constant = regexp.MustCompile(`^[A-Z0-9_]+$`)
)

// reference returns what the reference at the beginning of text stands for, and its
// length. A $ that begins no reference is one.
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
		p.note(Odd, "has a reference of a form that is not known here, and is left as it is")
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
			p.note(Demanded, strings.TrimSuffix("demands the variable "+name+", which is not set: "+argument, ": "))
		}
	}
	return value, len(whole)
}

// closingBrace returns where the } is that ends the ${ at the beginning of text, or -1.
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

// find returns the value of a variable: what the file said before wins over the
// environment, as it does in a shell that reads the file.
func (p *parser) find(name string) (string, bool) {
	if value, ok := p.file.Values[name]; ok {
		return value, true
	}
	return p.lookup(name)
}

// get returns the value of a variable, for a reference without a default. If the
// variable is not set, the value is empty. But a name with small letters is more likely
// a part of a password: then the reference is left as it is.
func (p *parser) get(name, reference string) string {
	value, ok := p.find(name)
	if ok {
		return value
	}
	p.note(Unset, "refers to a variable that is not set; if the $ is no reference, put the value in single quotes")
	if constant.MatchString(name) {
		return ""
	}
	return reference
}
