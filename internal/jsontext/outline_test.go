package jsontext_test

import (
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/jsontext"
)

func TestOutline(t *testing.T) {
	long := strings.Repeat(`\"\\`, 1000)
	for text, want := range map[string]string{
		`{"a": [{"b": ["]}\""]}, 1], "u": "x y"}`: `{"a":[{},1],"u":"x y"}`,
		`{"rpc":{"cmds":[[1]],"u":"\\"}}`:         `{"rpc":{"cmds":[],"u":"\\"}}`,
		`{"r":"` + long + `","u":"1"}`:            `{"r":"","u":"1"}`,
		`[[["` + long + `"]],2]`:                  `[[[]],2]`,
		strings.Repeat("1", 100_000):              strings.Repeat("1", 64<<10),
	} {
		for _, piece := range []int{1, 7, len(text)} {
			var o jsontext.Outline
			for rest := text; rest != ""; rest = rest[min(piece, len(rest)):] {
				_, _ = o.Write([]byte(rest[:min(piece, len(rest))]))
			}
			if got := string(o.Bytes()); got != want {
				t.Errorf("%.50s in pieces of %d: got %.50s, want %.50s", text, piece, got, want)
			}
		}
	}
}

func FuzzOutline(f *testing.F) {
	f.Add(`{"a":[{"b":"\""}],"u":"1"}`)
	f.Fuzz(func(t *testing.T, text string) {
		var o jsontext.Outline
		_, _ = o.Write([]byte(text))
		valid := func(data []byte) bool { return jsontext.SkipValue(data, 0, 100) == len(data) }
		if len(text) < 64<<10 && valid([]byte(text)) && !valid(o.Bytes()) {
			t.Errorf("the outline of %s is %s", text, o.Bytes())
		}
	})
}
