package requestfile

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
)

// requestExample shows in errors what a request file looks like.
const requestExample = `{"cmds":[{"name":"a","fun":"echo","args":[1]}]}`

const (
	noJSON       = "input is not JSON (YAML is not supported); expected a request such as " + requestExample
	commaTooMany = "extra comma before this position"
)

// syntaxRule gives the advice for text that is no JSON.
type syntaxRule struct {
	context string         // what encoding/json was reading, or the beginning of that; empty fits all
	before  *regexp.Regexp // fits the text before the error, without the space at its end; nil fits all
	rest    *regexp.Regexp // fits the text from the error on; nil fits all
	advice  string
}

// syntaxRules are tried in turn. The first rules are about text in quotes, where the
// characters of the later rules mean nothing.
var syntaxRules = []syntaxRule{
	{"in string literal", nil, regexp.MustCompile(`^[\r\n]`), `unterminated string: close it with ", or write \n for a line break`},
	{"in string literal", nil, regexp.MustCompile(`^\t`), `tab in string: write it as \t`},
	{"in string literal", nil, nil, `control character in string: write it as \u and four hexadecimal digits`},
	{"in string escape code", nil, nil, `invalid escape: write \\ for a backslash`},
	{`in \u`, nil, nil, `\u must be followed by four hexadecimal digits; write \\ for a backslash`},

	{"", nil, regexp.MustCompile(`^(//|/\*|#)`), "comments are not allowed"},
	{"", regexp.MustCompile(`^\s*([^\s{["]|$)`), nil, noJSON},
	{"", nil, regexp.MustCompile("^['`‘’“”„«»]"), `strings and keys need straight double quotes: "a"`},
	{"after top-level value", nil, nil, "unexpected data after the request: the file must contain a single JSON object"},

	{"looking for beginning", regexp.MustCompile(`,$`), regexp.MustCompile(`^[]},]`), commaTooMany},
	{"looking for beginning", nil, regexp.MustCompile(`^,`), "extra comma"},
	{"looking for beginning of value", regexp.MustCompile(`\[$`), regexp.MustCompile(`^}`), "missing ] before this position"},
	{"looking for beginning of object key", nil, nil, `keys need double quotes: {"name": "a"}`},
	{"looking for beginning of value", regexp.MustCompile(`:$`), regexp.MustCompile(`^[]}]`), "missing value before this position"},
	{"looking for beginning of value", nil, regexp.MustCompile(`^[+.]`), "invalid number: expected a form such as 0.5, -2 or 1e3"},
	{"looking for beginning of value", nil, regexp.MustCompile(`^\pL`), "unquoted word: everything except true, false and null needs double quotes"},
	{"in literal", nil, nil, "unquoted word: everything except true, false and null needs double quotes"},
	{"in numeric literal", nil, nil, "invalid number: expected a form such as 0.5, -2 or 1e3"},
	{"after decimal point", nil, nil, "invalid number: expected a form such as 0.5, -2 or 1e3"},
	{"in exponent", nil, nil, "invalid number: expected a form such as 0.5, -2 or 1e3"},
	{"after object key:value pair", nil, regexp.MustCompile(`^]`), "missing } before this position"},
	{"after array element", nil, regexp.MustCompile(`^}`), "missing ] before this position"},
	{"after array element", nil, regexp.MustCompile(`^:`), "key inside an array: use { } for keys and values"},
	{"after object key:value pair", regexp.MustCompile(`[^\w.]-?0$`), regexp.MustCompile(`^\d`), "numbers must not have leading zeros"},
	{"after array element", regexp.MustCompile(`[^\w.]-?0$`), regexp.MustCompile(`^\d`), "numbers must not have leading zeros"},
	{"after object key:value pair", nil, regexp.MustCompile(`^["\w{[-]`), "missing comma before this position"},
	{"after array element", nil, regexp.MustCompile(`^["\w{[-]`), "missing comma before this position"},
	{"after object key:value pair", nil, nil, "missing comma or } before this position"},
	{"after array element", nil, nil, "missing comma or ] before this position"},
	{"after object key", nil, nil, "missing colon between a key and its value"},
}

// syntaxAdvice says how to fix invalid JSON. The error of encoding/json says
// what the decoder was looking for, which does not tell a comment from a comma too many.
func syntaxAdvice(data []byte, syntax *json.SyntaxError) string {
	said := syntax.Error()
	character, context, ok := strings.Cut(strings.TrimPrefix(said, "invalid character '"), "' ") // 'x' after array element
	at := max(0, min(int(syntax.Offset), len(data))-1)
	if !ok || character == " " && data[at] != ' ' { // the decoder adds a space to a word or a number at the end
		return endAdvice(data)
	}
	before := bytes.TrimRight(data[:at], " \t\r\n")
	for _, rule := range syntaxRules {
		if strings.HasPrefix(context, rule.context) &&
			(rule.before == nil || rule.before.Match(before)) && (rule.rest == nil || rule.rest.Match(data[at:])) {
			return rule.advice
		}
	}
	return said
}

// endAdvice says which bracket or quote is open at the end of JSON that ends too soon.
func endAdvice(data []byte) string {
	var open []int
	quote := -1
	for i := 0; i < len(data); i++ {
		switch c := data[i]; {
		case quote >= 0 && c == '\\':
			i++
		case c == '"' && quote >= 0:
			quote = -1
		case c == '"':
			quote = i
		case quote >= 0:
		case c == '{' || c == '[':
			open = append(open, i)
		case (c == '}' || c == ']') && len(open) > 0:
			open = open[:len(open)-1]
		}
	}
	if quote >= 0 {
		open = append(open, quote)
	}
	if len(open) == 0 { // the whole text is a part of a word or of a number
		return noJSON
	}
	last := open[len(open)-1]
	line, column := Position(data, last+1)
	return fmt.Sprintf("unexpected end of input: the %c at %d:%d is not closed", data[last], line, column)
}
