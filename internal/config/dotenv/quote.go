package dotenv

import (
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

const openQuote = "has a quote that does not end"

// hidden is a line within a quoted value that sets a variable.
var hidden = regexp.MustCompile(`\n[ \t]*(export[ \t]+)?[A-Za-z_]\w*=`)

// word reads a value that begins with a quote: like a shell, it joins the quoted and
// the other parts up to the next white space. If the last
// quote does not end and the value has lines that set variables, as behind
// A="C:\data\", the first quote was not meant to go on so far.
func (p *parser) word() (joined, wrong string) {
	var value strings.Builder
	for first := true; ; first = false {
		part, ok := p.part()
		if !ok && first {
			return "", openQuote
		} else if !ok { // as in "node"'s
			if hidden.MatchString(p.text[p.start:p.at()]) {
				return "", openQuote
			}
			part, p.rest = p.rest[:1], p.rest[1:]
		}
		value.WriteString(part)
		if next, _ := utf8.DecodeRuneInString(p.rest); p.rest == "" || next == '#' || next == ';' || unicode.IsSpace(next) {
			break
		}
	}
	p.rest = strings.TrimPrefix(p.rest, ";")
	return value.String(), ""
}

// part reads a quoted part of a word, or what stands between two of them. It returns
// false if the quote does not end.
func (p *parser) part() (string, bool) {
	quote := p.rest[0]
	if quote != '"' && quote != '\'' {
		end := 0
		for end < len(p.rest) && !strings.ContainsRune(" \t\n\"'#;", rune(p.rest[end])) {
			if p.rest[end] == '\\' && end+1 < len(p.rest) {
				end++
			}
			end++
		}
		text := p.rest[:end]
		p.rest = p.rest[end:]
		return p.expand(text, escapesAll), true
	}
	end := closing(p.rest[1:], quote)
	if end < 0 {
		return "", false
	}
	text := p.rest[1 : 1+end]
	p.rest = p.rest[1+end+1:]
	if quote == '\'' {
		return strings.ReplaceAll(text, `\'`, `'`), true
	}
	return p.expand(text, escapesQuoted), true
}

// closing returns where a quoted text ends, or -1.
func closing(text string, quote byte) int {
	for i := 0; i < len(text); i++ {
		switch {
		case text[i] == quote:
			return i
		case text[i] != '\\' || i+1 == len(text):
		case quote == '"':
			i++
		case text[i+1] == quote && !endsLine(text[i+2:]):
			// Within single quotes a shell knows no escapes, but people write them. A
			// backslash before the last quote of a line belongs to the value, as in
			// 'C:\data\'.
			i++
		}
	}
	return -1
}

// endsLine reports whether nothing but a comment follows in the line.
func endsLine(text string) bool {
	rest := strings.TrimLeftFunc(text, isSpace)
	return rest == "" || rest[0] == '\n' || rest[0] == '#'
}
