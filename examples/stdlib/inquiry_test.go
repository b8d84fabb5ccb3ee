package main

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
)

// single starts a node that has all packages in this process, and returns a
// client of it. The node stops when the test ends.
func single(t *testing.T) *mpreg.Client {
	t.Helper()
	return singleWith(t, stdlib(t))
}

// singleWith is like single for a node that has only the given indexes.
func singleWith(t *testing.T, indexes []*Index) *mpreg.Client {
	t.Helper()
	node, err := newNode(mpreg.Config{Name: "single"}, indexes, mpreg.WithLogger(newLog()))
	if err != nil {
		t.Fatal(err)
	}
	ready, ended := make(chan struct{}), make(chan error, 1)
	ctx, stop := context.WithCancel(t.Context())
	go func() {
		ended <- serve(ctx, node, func(ctx context.Context) error {
			close(ready)
			<-ctx.Done()
			return nil
		})
	}()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	select {
	case <-ready:
	case err := <-ended:
		ended <- nil
		t.Fatal(err)
	}
	client := mpreg.NewClient(node.URL())
	t.Cleanup(func() { client.Close() })
	return client
}

// The results match those of the reference scan.
func TestInquire(t *testing.T) {
	client, all := single(t), scan(t)
	tests := []struct {
		question string
		limit    int
		terms    []string // in the order printed
	}{
		{"Which functions?", 5, []string{"which", "function"}},
		{"Timeouts timeout, canceled contexts", 25, []string{"timeout", "canceled", "context"}},
		{"HTTP server", 3, []string{"http", "server"}},
		{"the", 200, []string{"the"}},
		{"fold xyzzy weigh", 4, []string{"fold", "xyzzy", "weigh"}},
		{"weigh", 10, []string{"weigh"}},
	}
	for _, test := range tests {
		t.Run(test.question, func(t *testing.T) {
			answer, _, err := inquire(t.Context(), client, test.question, test.limit)
			if err != nil {
				t.Fatal(err)
			}
			checkAnswer(t, answer, all, test.limit, test.terms)
		})
	}
}

func TestInquireErrors(t *testing.T) {
	client := single(t)
	_, _, err := inquire(t.Context(), client, "?!", 10)
	if !errors.Is(err, mpreg.Failed) || !strings.Contains(err.Error(), `query "?!" contains no words`) {
		t.Errorf("no word: error %v", err)
	}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := inquire(canceled, client, "deadline", 10); !errors.Is(err, context.Canceled) {
		t.Errorf("canceled: error %v", err)
	}
}

// A cluster that lacks a package does not answer with the other seven.
func TestMissingPackage(t *testing.T) {
	_, err := singleWith(t, stdlib(t)[1:]).Do(t.Context(), newInquiry("deadline", 10).request)
	if !errors.Is(err, mpreg.Unavailable) || !strings.Contains(err.Error(), "found 7 shards") {
		t.Errorf("error %v", err)
	}
}

// Each command returns the same result as a direct call of its function with
// the same inputs.
func TestInquiry(t *testing.T) {
	const question, limit = "deadline weigh", 7
	q := newInquiry(question, limit)
	q.request.ReturnIntermediate()
	resp, err := single(t).Do(t.Context(), q.request)
	if err != nil {
		t.Fatal(err)
	}
	var levels []int
	for _, level := range resp.Levels {
		levels = append(levels, len(level.Results))
	}
	if diff := cmp.Diff([]int{len(packages), 1, 1, len(packages), 1, 1, 1}, levels); diff != "" {
		t.Errorf("commands of each level (-want +got):\n%s", diff)
	}
	indexes := slices.SortedFunc(slices.Values(stdlib(t)), func(a, b *Index) int { return strings.Compare(a.pkg, b.pkg) })
	var stats []Ran[Stats]
	for _, ix := range indexes {
		s, err := ix.Stats(question)
		if err != nil {
			t.Fatal(err)
		}
		stats = append(stats, here(s))
	}
	same(t, resp, q.stats, stats)
	corpus := Weigh(results(stats))
	same(t, resp, q.weigh, here(corpus))
	var found []Ran[Found]
	for _, ix := range indexes {
		found = append(found, here(ix.Search(corpus, limit)))
	}
	same(t, resp, q.found, found)
	ranking := Rank(results(found), limit)
	same(t, resp, q.ranked, here(ranking))
	same(t, resp, q.summary, here(Summarize(ranking.Hits, ranking.Tally, corpus)))
}

// here returns a result as the node in this process returns it.
func here[T any](result T) Ran[T] { return Ran[T]{Place{"single", os.Getpid()}, result} }

func same[T any](t *testing.T, resp *mpreg.Response, c *mpreg.Command, want T) {
	t.Helper()
	got, err := mpreg.Get[T](resp, c)
	if err != nil {
		t.Error(err)
		return
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-called directly +returned):\n%s", diff)
	}
}

func TestDeal(t *testing.T) {
	for n := 1; n <= len(packages); n++ {
		hands := deal(packages, n)
		all := slices.Concat(hands...)
		slices.Sort(all)
		if diff := cmp.Diff(slices.Sorted(slices.Values(packages)), all); diff != "" || len(hands) != n {
			t.Errorf("%d groups, want %d; packages (-want +got):\n%s", len(hands), n, diff)
		}
		if least := len(packages) / n; len(hands[n-1]) != least || len(hands[0]) > least+1 {
			t.Errorf("of %d groups, the first has %d packages, the last %d", n, len(hands[0]), len(hands[n-1]))
		}
	}
}

// A package that does not exist is an error, and no index is returned.
func TestIndexAllErrors(t *testing.T) {
	indexes, err := indexAll(t.TempDir(), []string{"no/such", "nor/this"})
	if indexes != nil || err == nil ||
		!strings.Contains(err.Error(), "package no/such: ") || !strings.Contains(err.Error(), "package nor/this: ") {
		t.Errorf("%v, error %v", indexes, err)
	}
}
