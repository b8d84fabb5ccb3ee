// Package dotenv reads a file .env as people, editors, shells, Docker and systemd
// write it. docs/CONFIGURATION.md describes the dialect for users.
//
// Each file that released versions could read can still be read: they used a library
// that took more than its documentation says, such as NAME: value.
package dotenv

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/mpreg/mpreg/internal/textfile"
)

// File is what a file says.
type File struct {
	Values map[string]string
	Notes  []Note
	Faults []Fault
}

// Fault is a line that can't be read and sets nothing. Most such lines are for other
// programs, so they do not keep the rest of the file from being read.
type Fault struct {
	Line   int
	Text   string // what is wrong, such as "is no NAME=value"
	Source string // the line, which may have secrets: it is not for messages
}

// Note is something odd about a variable that does not keep the file from being read.
// It quotes nothing of the file, which may have secrets, but the message of
// ${NAME:?message}.
type Note struct {
	Name string // the variable that the line sets
	Line int
	Text string // what the line does, such as "has no = and sets nothing"
	Kind Kind
}

// Kind says whether a value may be other than it was meant.
type Kind int

const (
	Odd      Kind = iota // the value is right
	Unset                // it refers to a variable that is not set
	Demanded             // so it does, and the file says by ${NAME:?message} that it must be set
)

// maxValue bounds a value, in bytes. References in a few lines could otherwise fill
// the memory: each line can double the value of the line before.
const maxValue = 1 << 20

// Parse reads a file. lookup finds the variables that the file refers to and does not
// set. The error is that of a file that is no text.
func Parse(data []byte, lookup func(name string) (string, bool)) (*File, error) {
	decoded, err := textfile.Decode(data)
	if err != nil {
		return nil, err
	}
	text := strings.ReplaceAll(strings.ReplaceAll(string(decoded), "\r\n", "\n"), "\r", "\n")
	p := &parser{text: text, rest: text, lookup: lookup, file: &File{Values: map[string]string{}}}
	for p.skipBlank() {
		if wrong := p.statement(); wrong != "" {
			p.skipFault(wrong)
		}
	}
	return p.file, nil
}

// parser reads statements from the beginning of rest.
type parser struct {
	text, rest string
	lookup     func(name string) (string, bool)
	file       *File

	name  string // of the variable that is being read
	line  int    // where it begins
	start int    // the same in bytes

	counted, lines int // how many lines end in the first counted bytes of text
}

func (p *parser) at() int { return len(p.text) - len(p.rest) }

// lineNumber returns the number of the line at the beginning of rest.
func (p *parser) lineNumber() int {
	p.lines += strings.Count(p.text[p.counted:p.at()], "\n")
	p.counted = p.at()
	return 1 + p.lines
}

func (p *parser) note(kind Kind, text string) {
	p.file.Notes = append(p.file.Notes, Note{Name: p.name, Line: p.line, Text: text, Kind: kind})
}

// skipFault goes on behind the line in which the last statement begins. If the statement
// has several lines, a quote in the first one was probably not meant to hide the others.
func (p *parser) skipFault(wrong string) {
	source := p.text[p.start:]
	source = source[:lineEnd(source)]
	p.file.Faults = append(p.file.Faults, Fault{Line: p.line, Text: wrong, Source: source})
	p.rest = p.text[p.start+len(source):]
	p.counted, p.lines = p.start, p.line-1
}

// skipBlank skips white space and comments, and reports whether anything follows. A
// byte order mark may stand within a file that was put together from several.
func (p *parser) skipBlank() bool {
	for {
		p.rest = strings.TrimLeftFunc(p.rest, func(r rune) bool { return !isVisible(r) })
		if !strings.HasPrefix(p.rest, "#") && !strings.HasPrefix(p.rest, ";") { // systemd has both
			return p.rest != ""
		}
		p.rest = p.rest[lineEnd(p.rest):]
	}
}

func isVisible(r rune) bool { return !unicode.IsSpace(r) && r != '\ufeff' }

func lineEnd(s string) int {
	if i := strings.IndexByte(s, '\n'); i >= 0 {
		return i
	}
	return len(s)
}

// exported is what shells write before a variable, in files and as the output of
// "export -p".
var exported = regexp.MustCompile(`^(export|declare -x|typeset -x|set)[ \t]+`)

// statement reads NAME=value. It returns what is wrong, or "".
func (p *parser) statement() (wrong string) {
	before := p.text[:p.at()]
	first := !strings.ContainsFunc(before[strings.LastIndexByte(before, '\n')+1:], isVisible)
	line := p.rest[:lineEnd(p.rest)]
	head := len(exported.FindString(line))
	end := strings.IndexAny(line[head:], "=:")
	named := end >= 0 && isName(strings.TrimSpace(line[head:head+end]))
	if !first && !named && !p.isBare(line, line[head:], first) { // as in A="1" 2
		delete(p.file.Values, p.name)
		if hidden.MatchString(before[p.start:]) {
			return openQuote
		}
		return noAssignment
	}
	p.line, p.start = p.lineNumber(), p.at()
	if end < 0 && p.isBare(line, line[head:], first) {
		p.name, _, _ = strings.Cut(strings.TrimSpace(line[head:]), " ")
		p.note(Odd, "has no = and sets nothing")
		p.rest = p.rest[len(line):]
		return ""
	}
	if !named {
		return noAssignment
	}
	words := strings.Fields(line[head : head+end])
	p.name = strings.Join(words[max(0, len(words)-1):], "")
	p.rest = p.rest[head+end+1:]
	value, wrong := p.value()
	if wrong != "" {
		return wrong
	}
	if len(words) > 1 { // as in "setenv NAME=value"
		p.note(Odd, "has several words before the =, and sets nothing")
		return ""
	}
	return p.set(value)
}

const noAssignment = "is no NAME=value"

// set gives the variable its value.
func (p *parser) set(value string) (wrong string) {
	if len(value) > maxValue {
		return fmt.Sprintf("has, with its references, a value of more than %d bytes", maxValue)
	}
	if !utf8.ValidString(value) {
		p.note(Odd, "is not UTF-8, and some of its characters are lost: save the file as UTF-8")
		value = string([]rune(value))
	}
	if before, ok := p.file.Values[p.name]; ok && before != value {
		p.note(Odd, "sets it once more, which replaces the value before")
	}
	p.file.Values[p.name] = value
	return ""
}

// isBare reports whether a line is a name without a value, which leaves the variable to
// the environment, as in Docker's files. Of the last line released versions took any
// words if no newline followed.
func (p *parser) isBare(line, words string, first bool) bool {
	if strings.ContainsAny(words, "=:") {
		return false
	}
	_, more, _ := strings.Cut(strings.TrimSpace(words), " ")
	alone := first && strings.TrimSpace(more) == "" && isName(words)
	last := len(line) == len(p.rest)
	return alone || last && isName(words)
}

// isName reports whether a text can be the name of a variable, or several words: as
// others than mpreg write into the file too, this is no place to be strict.
func isName(s string) bool {
	return !strings.HasPrefix(s, "-") && !strings.ContainsFunc(s, func(r rune) bool {
		return !strings.ContainsRune("_.- \t\ufffd", r) && !unicode.IsLetter(r) && !unicode.IsNumber(r)
	})
}

// value reads what stands behind the = and goes on to the end of the line.
func (p *parser) value() (value, wrong string) {
	text := strings.TrimLeftFunc(p.rest, isSpace)
	spaced := len(text) < len(p.rest)
	p.rest = text
	if text != "" && (text[0] == '"' || text[0] == '\'') {
		return p.word()
	}
	if spaced && strings.HasPrefix(text, "#") {
		p.rest = text[lineEnd(text):]
		return "", ""
	}
	return p.expand(p.unquoted(), escapesPlain), ""
}

// isSpace reports whether r is white space within a line.
func isSpace(r rune) bool { return r != '\n' && unicode.IsSpace(r) }

// assignment is a line that begins a new variable. ws://a is none.
var assignment = regexp.MustCompile(`^(export\s|[A-Za-z_]\w*\s*(=|:\s))`)

// unquoted takes the text to the end of the line, without a comment. A backslash at
// the end of the line continues it, as in shells and systemd, unless the next line has
// a meaning of its own: a path of Windows may end with a backslash too.
func (p *parser) unquoted() string {
	var whole strings.Builder
	for {
		line := p.rest[:lineEnd(p.rest)]
		p.rest = p.rest[len(line):]
		code := uncommented(line)
		next := strings.TrimPrefix(p.rest, "\n")
		next = strings.TrimSpace(next[:lineEnd(next)])
		if code != line || !strings.HasSuffix(code, `\`) || next == "" || next[0] == '#' || assignment.MatchString(next) {
			whole.WriteString(code)
			return strings.TrimRightFunc(whole.String(), isSpace)
		}
		whole.WriteString(strings.TrimSuffix(code, `\`))
		p.rest = strings.TrimLeftFunc(p.rest[1:], isSpace)
	}
}

// uncommented returns a line without the comment, which begins with a # behind white
// space.
func uncommented(line string) string {
	for i := 1; i < len(line); i++ {
		if line[i] == '#' && strings.TrimRightFunc(line[:i], isSpace) != line[:i] {
			return line[:i]
		}
	}
	return line
}
