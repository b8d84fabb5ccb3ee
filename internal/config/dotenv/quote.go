package dotenv

import (
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

const openQuote = "has an unterminated quote"

// quotedAssignment matches an assignment inside a multi-line quoted value.
var quotedAssignment = regexp.MustCompile(`\n[ \t]*(export[ \t]+)?[A-Za-z_]\w*=`)

// word parses a value that starts with a quote. Like a shell, it joins quoted and unquoted parts up
// to the next white space. If the last quote is unterminated and the value spans assignments, as
// after A="C:\data\", the first quote is reported as unterminated.
func (p *parser) word() (joined, problem string) {
	var value strings.Builder
	for first := true; ; first = false {
		part, ok := p.part()
		if !ok && first {
			return "", openQuote
		} else if !ok { // as in "node"'s
			if quotedAssignment.MatchString(p.text[p.start:p.offset()]) {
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

// part parses one quoted or unquoted part of a word. It reports false for an unterminated quote.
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
	end := closingQuote(p.rest[1:], quote)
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

// closingQuote returns the index of the closing quote, or -1.
func closingQuote(text string, quote byte) int {
	for i := 0; i < len(text); i++ {
		switch {
		case text[i] == quote:
			return i
		case text[i] != '\\' || i+1 == len(text):
		case quote == '"':
			i++
		case text[i+1] == quote && !endsLine(text[i+2:]):
			// Shells have no escapes in single quotes, but people write them anyway. A backslash
			// before a line's last quote is literal, as in 'C:\data\'.
			i++
		}
	}
	return -1
}

// endsLine reports whether the rest of the line is blank or a comment.
func endsLine(text string) bool {
	rest := strings.TrimLeftFunc(text, isSpace)
	return rest == "" || rest[0] == '\n' || rest[0] == '#'
}
