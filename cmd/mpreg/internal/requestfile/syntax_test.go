package requestfile

import (
	"strings"
	"testing"
)

func TestSyntaxAdvice(t *testing.T) {
	const (
		comment = "comments are not allowed"
		quotes  = `strings and keys need straight double quotes: "a"`
		words   = "unquoted word: everything except true, false and null needs double quotes"
		number  = "invalid number: expected a form such as 0.5, -2 or 1e3"
		zero    = "numbers must not have leading zeros"
		comma   = "missing comma before this position"
	)
	for text, want := range map[string]string{
		"{\"a\":[1,\n]}":         extraComma,
		`{"a":1,}`:               extraComma,
		`[1,,2]`:                 extraComma,
		`[,1]`:                   "extra comma",
		"// first\n{}":           comment,
		"# first\n{}":            comment,
		"{ // first\n}":          comment,
		`{"a":1 /* one */}`:      comment,
		`{"a":1} // one`:         comment,
		`{'a':1}`:                quotes,
		`{"a":'b'}`:              quotes,
		`{“a”:1}`:                quotes,
		"cmds:\n  - name: a":     notJSON,
		"---\ncmds: []":          notJSON,
		"- name: a":              notJSON,
		"name: a":                notJSON,
		"true: a":                notJSON,
		`{a:1}`:                  `keys need double quotes: {"name": "a"}`,
		`{"a":True}`:             words,
		`{"a":nil}`:              words,
		`{"a":é}`:                words,
		`{"a":.5}`:               number,
		`{"a":+5}`:               number,
		`{"a":-x}`:               number,
		`{"a":1.}`:               number,
		`{"a":1ex}`:              number,
		`{"a":012}`:              zero,
		`[-01]`:                  zero,
		`{"a":}`:                 "missing value before this position",
		`{"a":1 "b":2}`:          comma,
		`[{} {}]`:                comma,
		`[10 2]`:                 comma,
		`[{"a":1]`:               "missing } before this position",
		`{"a":[1}`:               "missing ] before this position",
		`["a":1]`:                "key inside an array: use { } for keys and values",
		`{"a"=1}`:                "missing colon between a key and its value",
		`"cmds":[]`:              "unexpected data after the request: the file must contain a single JSON object",
		`{}{}`:                   "unexpected data after the request: the file must contain a single JSON object",
		`{"a":"C:\dir"}`:         `invalid escape: write \\ for a backslash`,
		`{"a":"it\'s"}`:          `invalid escape: write \\ for a backslash`,
		`{"a":"C:\user"}`:        `\u must be followed by four hexadecimal digits; write \\ for a backslash`,
		"{\"a\":\"b\n\"}":        `unterminated string: close it with ", or write \n for a line break`,
		"{\"a\":\"b\t\"}":        `tab in string: write it as \t`,
		"{\"a\":\"b\x01\"}":      `control character in string: write it as \u and four hexadecimal digits`,
		`{"a":1;}`:               "missing comma or } before this position",
		`[1;2]`:                  "missing comma or ] before this position",
		"{\"a\":[1,\n {\"b\":1}": "unexpected end of input: the [ at 1:6 is not closed",
		`{"a":[tru`:              "unexpected end of input: the [ at 1:6 is not closed",
		`{"a":-`:                 "unexpected end of input: the { at 1:1 is not closed",
		`{"a":tr ue}`:            words,
		`{"a":- 1}`:              number,
		"tru":                    notJSON,
		"{\"a\":\n \"[\\\"":      `unexpected end of input: the " at 2:2 is not closed`,
		`{"a":[[],"\"`:           `unexpected end of input: the " at 1:10 is not closed`,
	} {
		if got := FindMistake([]byte(text)); got == nil || got.Advice != want {
			t.Errorf("FindMistake(%q) = %+v, want the advice %q", text, got, want)
		}
	}
}

func TestMistakePosition(t *testing.T) {
	for text, want := range map[string][2]int{
		"":                         {1, 1},
		"{\"a\":[1,\n]}":           {2, 1},
		`{"é":nil}`:                {1, 7},
		`{"a":"C:\user"}`:          {1, 11},
		`[-0.5e+3,"\u00e9\n",1.x]`: {1, 23},
		"{\r\n \"a\": [":           {2, 7},
		strings.Repeat("[", 20000): {1, 1001},
	} {
		if got := FindMistake([]byte(text)); got == nil || [2]int{got.Line, got.Column} != want {
			t.Errorf("FindMistake(%.40q) = %+v, want line and column %v", text, got, want)
		}
	}
}
