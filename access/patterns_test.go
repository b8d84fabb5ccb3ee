package access

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestPatternsFindFirstMatch(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		list := rapid.SliceOfN(rapid.StringMatching(`[ab*]{0,6}`), 0, 20).Draw(t, "patterns")
		text := rapid.StringMatching(`[ab]{0,8}`).Draw(t, "text")
		want := ""
		for _, pattern := range slices.Backward(list) {
			if regexp.MustCompile("^" + strings.ReplaceAll(pattern, "*", ".*") + "$").MatchString(text) {
				want = pattern
			}
		}
		p := newPatterns(list)
		if got := p.first(text); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if got := p.names(text); got != slices.Contains(list, text) {
			t.Errorf("names: got %v", got)
		}
	})
}

// manyPatterns returns n patterns of all forms, many of which share a prefix or a suffix.
func manyPatterns(n int) []string {
	forms := []string{"billing.f%d", "service%d.*", "*.get%d", "billing.*.v%d.*", "team%d.*.read"}
	list := make([]string, n)
	for i := range list {
		list[i] = fmt.Sprintf(forms[i%len(forms)], i)
	}
	return list
}

func TestPatternsAreFiledUnderRareLiterals(t *testing.T) {
	if p := newPatterns(manyPatterns(1000)); len(p.byLiteral) != 1000 {
		t.Errorf("1000 patterns are filed under %d literals", len(p.byLiteral))
	}
}

func TestRejectionListsFewPatterns(t *testing.T) {
	p, err := read(file(t, accessFile(1, 1000)))
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range []verdict{p.decide("c0", "other", nil), p.decide("c0", "billing.f0", []string{"other"})} {
		if v.allowed || !strings.Contains(v.why, "service31.* and 968 more") {
			t.Errorf("got %+v", v)
		}
	}
}

// accessFile returns a file whose callers have the given number of patterns in call and at.
func accessFile(callers, patterns int) string {
	list := `"` + strings.Join(manyPatterns(patterns), `", "`) + `"`
	var text strings.Builder
	for i := range callers {
		token := sha256.Sum256(fmt.Append(nil, i))
		fmt.Fprintf(&text, "[[caller]]\nname = 'c%d'\ntoken = 'sha256:%x'\ncall = [%s]\nat = [%[3]s]\n", i, token, list)
	}
	return text.String()
}

func BenchmarkLargeFile(b *testing.B) {
	for _, n := range []int{1000, 10000} {
		run := func(name, text string, use func(p *policy)) {
			b.Run(fmt.Sprintf("%s=%d", name, n), func(b *testing.B) {
				name := filepath.Join(b.TempDir(), "access.toml")
				if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
					b.Fatal(err)
				}
				p, err := read(name)
				if err != nil {
					b.Fatal(err)
				}
				b.ReportAllocs()
				for b.Loop() {
					use(p)
				}
			})
		}
		load := func(p *policy) { _, _ = read(p.name) }
		last := fmt.Sprintf("team%d.x.read", n-1)
		run("load/patterns", accessFile(1, n), load)
		run("allow/patterns", accessFile(1, n), func(p *policy) { p.decide("c0", last, nil) })
		run("deny/patterns", accessFile(1, n), func(p *policy) { p.decide("c0", "other", nil) })
		run("list/patterns", accessFile(1, n), func(p *policy) { p.rightsOf("c0").sees("billing.other") })
		run("load/callers", accessFile(n, 1), load)
		run("identify/callers", accessFile(n, 1), func(p *policy) { _, _ = p.identify(b.Context(), nil, "7", nil) })
	}
}
