package jsontext_test

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/jsontext"
)

var texts = []string{
	`null`, `[]`, ` [ 1 , -0.5e+3, {"a" : [true,false] , "b":{}} ] `, `{"a":1,}`, `[1,]`, `[1 2]`, `{"a" 1}`, `{1:2}`, `[`, `{"a":`,
	`"plain text of many bytes"`, `"\u00e9\n"`, `"\x"`, `"é"`, "\"a\x01\"", "\"\xff\"", `"\ud83d\ude00 \ud83d"`, `-`, `01`, `1.`, `1e`, `nul`,
	`"eight by` + `tes\"`, "\"seven b\u00e9\"",
}

// walk skips a value using WalkObject and WalkArray.
func walk(data []byte, i, left int) int {
	switch {
	case i < len(data) && data[i] == '{':
		return jsontext.WalkObject(data, i, left, func(_ []byte, i int) int { return walk(data, i, left-1) })
	case i < len(data) && data[i] == '[':
		return jsontext.WalkArray(data, i, left, func(_, i int) int { return walk(data, i, left-1) })
	}
	return jsontext.SkipValue(data, i, left)
}

// FuzzSkip compares skipping, walking and encoding/json.
func FuzzSkip(f *testing.F) {
	for _, text := range texts {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		start := jsontext.SkipSpace(data, 0)
		for left := range 4 {
			if end, walked := jsontext.SkipValue(data, start, left), walk(data, start, left); end != walked {
				t.Fatalf("%d levels: skipped to %d, walked to %d", left, end, walked)
			}
		}
		end := jsontext.SkipValue(data, start, 1000)
		if ok := end >= 0 && jsontext.SkipSpace(data, end) == len(data); ok != json.Valid(data) && bytes.Count(data, []byte("["))+bytes.Count(data, []byte("{")) < 1000 {
			t.Fatalf("well-formed: %t, want %t", ok, !ok)
		}
		if end < 0 || data[start] != '"' {
			return
		}
		var want string
		if err := json.Unmarshal(data[start:end], &want); err != nil {
			t.Fatal(err)
		}
		if got := jsontext.Unquote(data[start:end]); got != want {
			t.Fatalf("got the string %q, want %q", got, want)
		}
		if _, simple := jsontext.ScanString(data, start); simple != (want == string(data[start+1:end-1]) && isASCII(want)) {
			t.Fatalf("%s is simple: %t", data[start:end], simple)
		}
	})
}

func isASCII(s string) bool { return !strings.ContainsFunc(s, func(r rune) bool { return r > 127 }) }

func BenchmarkSkipValue(b *testing.B) {
	for name, text := range map[string]string{
		"numbers": "[" + strings.Repeat("123,", 99) + "7]",
		"objects": "[" + strings.Repeat(`{"name":"a name","n":7,"tags":["a","b"]},`, 9) + "null]",
		"text":    `"` + strings.Repeat("text ", 100) + `"`,
	} {
		b.Run(name, func(b *testing.B) {
			data := []byte(text)
			b.SetBytes(int64(len(data)))
			for b.Loop() {
				if jsontext.SkipValue(data, 0, 10) != len(data) {
					b.Fatal("it is malformed")
				}
			}
		})
	}
}
