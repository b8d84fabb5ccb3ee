package codec_test

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/codec"
)

// sameParts checks that an index finds what Get finds.
func sameParts(t interface{ Fatalf(string, ...any) }, v codec.Value, paths [][]string) {
	x := codec.NewIndex(v)
	for range 2 { // the first call makes no notes
		for _, path := range paths {
			want, found := v.Get(path...)
			got, ok := x.Get(path...)
			if ok != found || !bytes.Equal(got.Bytes(), want.Bytes()) || ok && got.Codec() != want.Codec() {
				t.Fatalf("at %q: got %.80q, %t, want %.80q, %t", path, got.Bytes(), ok, want.Bytes(), found)
			}
		}
	}
}

func TestIndex(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes more than a second")
	}
	long := strings.Repeat("x", 1000)
	list := make([]any, 5000)
	for i := range list {
		list[i] = map[string]any{"n": i, "text": long[:i%1000], "deeper": []any{i, i + 1}}
	}
	large := make(map[string]any)
	for i := range 50 {
		large[fmt.Sprintf("é\n%d", i)] = []any{long, long, long, long, long, i}
	}
	small := make(map[string]any)
	for i := range 5000 {
		small[strconv.Itoa(i)] = i
	}
	tree := map[string]any{"list": list, "large": large, "small": small, "": nil}
	var paths [][]string
	for _, n := range []string{"0", "1", "7", "77", "4999", "5000", "-1", "01", "x", ""} {
		paths = append(paths, []string{"list", n}, []string{"list", n, "text"}, []string{"list", n, "deeper", "1"}, []string{"small", n},
			[]string{"large", "é\n" + n}, []string{"large", "é\n" + n, "5"}, []string{"large", "é\n" + n, "6"}, []string{n}, []string{"x", n})
	}
	paths = append(paths, nil, []string{"list"}, []string{"large"}, []string{"list", "1", "n", "0"})
	for _, c := range codecs {
		v, err := codec.Encode(c, tree)
		if err != nil {
			t.Fatal(err)
		}
		sameParts(t, v, paths)
	}
	spaced := " \n[ " + strings.Repeat(` "`+long+`" , [ 1 , 2 ] ,`, 20) + " 7 ]\t"
	sameParts(t, codec.Raw(codec.JSON{}, []byte(spaced)), [][]string{{"0"}, {"1"}, {"39", "1"}, {"40"}, {"41"}, {}})
}

// TestIndexOfOddData: keys that are there twice, keys that are no text, tags, and what is malformed.
func TestIndexOfOddData(t *testing.T) {
	fill := `"` + strings.Repeat("x", 5000) + `"`
	for _, text := range []string{
		`{"a":` + fill + `,"a":[` + fill + `,2]}`, `{"a":[` + fill + `,2],"a":1}`, `[` + fill + `,1`, `[` + fill + `,1]]`, `{"\u0061":[` + fill + `,3]}`, fill, ``,
	} {
		sameParts(t, codec.Raw(codec.JSON{}, []byte(text)), [][]string{{"a"}, {"a", "1"}, {"a", "0"}, {"1"}, {"0"}, {}})
	}
	text8k := "\x59\x20\x00" + strings.Repeat("x", 0x2000)
	for _, text := range []string{
		"\xa2\x61a" + text8k + "\x61a\x01", "\xa2\x61a" + text8k + "\x610\x02", "\xa2\x00" + text8k + "\x610\x02", "\xa2\x00" + text8k + "\x61a\x02",
		"\xc1\x82" + text8k + "\x01", "\x82" + text8k, "\xa1\x61a\xc6\x82" + text8k + "\x03", "\xa3\x61a" + text8k + "\x61a\x01\x61a\x02", "\x82" + text8k + "\xc1\x81\x07",
	} {
		sameParts(t, codec.Raw(codec.CBOR{}, []byte(text)), [][]string{{"a"}, {"a", "1"}, {"0"}, {"1"}, {"1", "0"}, {}})
	}
}

func TestIndexAgreesWithGet(t *testing.T) {
	steps := rapid.SampledFrom([]string{"0", "1", "2", "a", "b", "", "no such key"})
	fill := strings.Repeat("x", 3000)
	rapid.Check(t, func(t *rapid.T) {
		paths := rapid.SliceOfN(rapid.SliceOfN(steps, 0, 5), 1, 10).Draw(t, "paths")
		tree := any([]any{treesOf(steps, 3).Draw(t, "first"), fill, map[string]any{"a": treesOf(steps, 3).Draw(t, "second"), "b": fill, "": fill}})
		for _, c := range codecs {
			v, err := codec.Encode(c, tree)
			if err != nil {
				t.Fatal(err)
			}
			sameParts(t, v, paths)
		}
	})
}

// BenchmarkIndex measures one element of a list of 1 kB texts, whatever its length.
func BenchmarkIndex(b *testing.B) {
	for _, n := range []int{100, 1000, 10_000} {
		list := slicesOf(strings.Repeat("x", 1000), n)
		v, err := codec.Encode(codec.JSON{}, list)
		if err != nil {
			b.Fatal(err)
		}
		b.Run(strconv.Itoa(n), func(b *testing.B) {
			b.ReportAllocs()
			x := codec.NewIndex(v)
			for i := 0; b.Loop(); i++ {
				if _, ok := x.Get(strconv.Itoa(i % n)); !ok {
					b.Fatal(i)
				}
			}
		})
	}
}

func slicesOf(text string, n int) []string {
	list := make([]string, n)
	for i := range list {
		list[i] = text
	}
	return list
}
