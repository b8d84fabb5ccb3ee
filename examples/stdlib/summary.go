package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Summarize formats the results as two tables: the hits, and the number of
// matches per package.
func Summarize(hits []Hit, tally []Tally, c Corpus) string {
	var b strings.Builder
	terms := make([]string, len(c.Terms))
	for i, t := range c.Terms {
		terms[i] = fmt.Sprintf("%q (found in %d)", t.Word, t.In)
	}
	fmt.Fprintf(&b, "Searched %d declarations in %d packages for %s.\n\n",
		c.Declarations, len(tally), strings.Join(terms, ", "))
	if len(hits) == 0 {
		b.WriteString("No matches. Try different words.\n")
		return b.String()
	}
	writeHits(&b, hits)
	b.WriteByte('\n')
	writeTally(&b, tally)
	return b.String()
}

func writeHits(b *strings.Builder, hits []Hit) {
	width := len("declaration")
	for _, hit := range hits {
		width = max(width, len(hit.name()))
	}
	fmt.Fprintf(b, "Best matches (a higher score is more relevant):\n  #   score  %-*s  source\n", width, "declaration")
	for i, hit := range hits {
		fmt.Fprintf(b, "%3d  %6.3f  %-*s  %s\n", i+1, hit.Score, width, hit.name(), hit.Position)
		fmt.Fprintf(b, "             %s\n", hit.line())
	}
}

// name returns the symbol qualified by its import path.
func (d Declaration) name() string { return d.Package + "." + d.Symbol }

// line returns the signature, with its kind if the signature does not show it.
func (d Declaration) line() string {
	if d.Kind == "field" || d.Kind == "method" && !strings.HasPrefix(d.Signature, "func ") {
		return d.Kind + " " + d.Signature
	}
	return d.Signature
}

func writeTally(b *strings.Builder, tally []Tally) {
	tally = slices.SortedStableFunc(slices.Values(tally), func(a, b Tally) int {
		return cmp.Compare(b.Matched, a.Matched)
	})
	width := len("package")
	for _, t := range tally {
		width = max(width, len(t.Package))
	}
	fmt.Fprintf(b, "Declarations per package:\n  %-*s  searched  matched  listed above\n", width, "package")
	for _, t := range tally {
		fmt.Fprintf(b, "  %-*s  %8d  %7d  %12d\n", width, t.Package, t.Declarations, t.Matched, t.Ranked)
	}
}
