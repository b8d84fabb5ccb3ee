package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// These are the usual BM25 parameters: k1, which limits the effect of repeated
// words, and b, which penalizes long texts.
const (
	saturation = 1.2
	lengthBias = 0.75
)

// Stats is what one package contributes to the weights of the question's words.
type Stats struct {
	Package      string `json:"package"`
	Declarations int    `json:"declarations"`
	Length       int    `json:"length"` // total words in all declarations
	Terms        []Term `json:"terms"`
}

// Term is a word of the question.
type Term struct {
	Word   string  `json:"word"`
	In     int     `json:"in"`               // declarations that contain it
	Weight float64 `json:"weight,omitempty"` // inverse document frequency; 0 until Weigh sets it
}

// Corpus holds the combined statistics of all packages. Its weights make scores
// comparable across packages.
type Corpus struct {
	Declarations int     `json:"declarations"`
	MeanLength   float64 `json:"mean_length"` // words per declaration
	Terms        []Term  `json:"terms"`
}

// Hit is a declaration that matches the question. A higher score is better.
type Hit struct {
	Declaration
	Score float64 `json:"score"`
}

// Found holds one package's best hits, best first.
type Found struct {
	Package      string `json:"package"`
	Declarations int    `json:"declarations"` // searched
	Matched      int    `json:"matched"`      // containing at least one word of the question
	Hits         []Hit  `json:"hits"`
}

// Ranking has the best hits of all packages, best first, and the tally of each
// package.
type Ranking struct {
	Hits  []Hit   `json:"hits"`
	Tally []Tally `json:"tally"`
}

// Tally counts a package's declarations: searched, matched, and ranked.
type Tally struct {
	Package      string `json:"package"`
	Declarations int    `json:"declarations"`
	Matched      int    `json:"matched"`
	Ranked       int    `json:"ranked"`
}

// Stats counts the declarations that contain each word of the question. It
// returns an error if the question contains no words.
func (ix *Index) Stats(question string) (Stats, error) {
	s := Stats{Package: ix.pkg, Declarations: len(ix.entries), Length: ix.length}
	for _, word := range Words(question) {
		if !slices.ContainsFunc(s.Terms, func(t Term) bool { return t.Word == word }) {
			s.Terms = append(s.Terms, Term{Word: word, In: len(ix.postings[word])})
		}
	}
	if len(s.Terms) == 0 {
		return Stats{}, fmt.Errorf("query %q contains no words", question)
	}
	return s, nil
}

// Weigh sums the packages' statistics and assigns each word a weight: rarer
// words weigh more. Scores computed from per-package counts would not be
// comparable, because a word that is rare in one package may be common in
// another.
func Weigh(stats []Stats) Corpus {
	var c Corpus
	length := 0
	for _, s := range stats {
		c.Declarations += s.Declarations
		length += s.Length
		for _, t := range s.Terms {
			if i := slices.IndexFunc(c.Terms, func(o Term) bool { return o.Word == t.Word }); i >= 0 {
				c.Terms[i].In += t.In
			} else {
				c.Terms = append(c.Terms, Term{Word: t.Word, In: t.In})
			}
		}
	}
	if c.Declarations > 0 {
		c.MeanLength = float64(length) / float64(c.Declarations)
	}
	for i := range c.Terms {
		in := float64(c.Terms[i].In)
		c.Terms[i].Weight = math.Log(1 + (float64(c.Declarations)-in+0.5)/(in+0.5))
	}
	return c
}

// Search scores the package's declarations with BM25 (Robertson and Zaragoza,
// The Probabilistic Relevance Framework, 2009) and returns at most limit hits.
// All packages use the same weights, so a hit dropped here cannot be among the
// best limit hits overall.
func (ix *Index) Search(c Corpus, limit int) Found {
	scores := make(map[int]float64)
	for _, term := range c.Terms {
		for _, p := range ix.postings[term.Word] {
			count := float64(p.count)
			norm := 1 - lengthBias + lengthBias*float64(ix.entries[p.entry].length)/c.MeanLength
			scores[p.entry] += term.Weight * count * (saturation + 1) / (count + saturation*norm)
		}
	}
	hits := make([]Hit, 0, len(scores))
	for i, score := range scores {
		hits = append(hits, Hit{Declaration: ix.entries[i].Declaration, Score: score})
	}
	return Found{
		Package:      ix.pkg,
		Declarations: len(ix.entries),
		Matched:      len(hits),
		Hits:         best(hits, limit),
	}
}

// Rank merges the packages' hits and keeps the best limit of them.
func Rank(found []Found, limit int) Ranking {
	hits := []Hit{} // non-nil, so that no hits encode as [] rather than null
	for _, f := range found {
		hits = append(hits, f.Hits...)
	}
	r := Ranking{Hits: best(hits, limit), Tally: make([]Tally, len(found))}
	for i, f := range found {
		r.Tally[i] = Tally{Package: f.Package, Declarations: f.Declarations, Matched: f.Matched}
		for _, hit := range r.Hits {
			if hit.Package == f.Package {
				r.Tally[i].Ranked++
			}
		}
	}
	return r
}

// best sorts hits and returns the first limit of them. Ties are common, for
// example between methods with the same doc comment, and are broken by name to
// keep the order deterministic.
func best(hits []Hit, limit int) []Hit {
	slices.SortFunc(hits, func(a, b Hit) int {
		return cmp.Or(
			cmp.Compare(b.Score, a.Score),
			cmp.Compare(a.Package, b.Package),
			cmp.Compare(a.Symbol, b.Symbol),
		)
	})
	return hits[:max(0, min(limit, len(hits)))]
}
