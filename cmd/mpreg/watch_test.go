package main

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestChanges(t *testing.T) {
	train := offer{Name: "train", Locs: []string{"gpu"}, Signature: "(string) bool"}
	load := offer{Name: "load"}
	a := member{ID: "1", Name: "a", State: "alive", URLs: []string{"ws://a"}, Functions: []offer{load}}
	b := member{ID: "2", Name: "b\x1b", State: "alive", Functions: []offer{train, load}}
	in := func(m member, state string) member { m.State = state; return m }
	for name, test := range map[string]struct {
		before, after []member
		want          string
	}{
		"nothing":            {[]member{a, b}, []member{b, a}, ""},
		"the first look":     {nil, []member{a, in(b, "dead")}, "came node a alive ws://a; came function load at a"},
		"a node comes":       {[]member{a}, []member{a, b}, `came node b\x1b alive; changed function load at a,b\x1b; came function train[gpu] (string) bool at b\x1b`},
		"it is suspected":    {[]member{a, b}, []member{a, in(b, "suspect")}, `changed node b\x1b suspect`},
		"it leaves":          {[]member{a, b}, []member{a, in(b, "left")}, `gone node b\x1b left; changed function load at a; gone function train[gpu] (string) bool`},
		"it comes back":      {[]member{in(a, "dead")}, []member{a}, "came node a alive ws://a; came function load at a"},
		"it is forgotten":    {[]member{a, in(b, "left")}, []member{a}, ""},
		"it vanishes":        {[]member{a, {ID: "3", Name: "c", State: "alive"}}, []member{a}, "gone node c"},
		"it starts anew":     {[]member{{ID: "3", Name: "c", State: "alive"}}, []member{{ID: "4", Name: "c", State: "alive"}}, "came node c alive; gone node c"},
		"another signature ": {[]member{{Functions: []offer{{Name: "f", Signature: "()"}}}}, []member{{Functions: []offer{{Name: "f", Signature: "(int)"}}}}, "came function f (int) at; gone function f ()"},
	} {
		t.Run(name, func(t *testing.T) {
			var lines []string
			for _, c := range changes(test.before, test.after) {
				lines = append(lines, strings.Join(strings.Fields(c.text())[1:], " "))
			}
			if diff := cmp.Diff(test.want, strings.Join(lines, "; ")); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// journal is an output that can be read while a command writes it.
type journal struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (j *journal) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(p)
}

func (j *journal) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.String()
}

// has reports whether a line of JSON tells of an event.
func (j *journal) has(event, name string) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	for line := range strings.Lines(j.text.String()) {
		var c change
		if json.Unmarshal([]byte(line), &c) == nil && c.Event == event && c.Name == name && !c.Time.IsZero() {
			return true
		}
	}
	return false
}

func TestWatch(t *testing.T) {
	url := startNode(t, nil)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var out, problems journal
	ended := make(chan int, 1)
	go func() {
		ended <- run(ctx, []string{"watch", "--url", url, "-i", "5ms", "-o", "json"}, stdio{in: strings.NewReader(""), out: &out, err: &problems})
	}()
	testkit.Eventually(t, "the node that is here", func() bool { return out.has("here", "node-1") })
	_, stop := startWorker(t, url)
	testkit.Eventually(t, "a node and its function come", func() bool { return out.has("came", "worker") && out.has("came", "train") })
	stop()
	testkit.Eventually(t, "a node and its function go", func() bool { return out.has("gone", "worker") && out.has("gone", "train") })
	cancel()
	if status := <-ended; status != exitOK || problems.text.Len() > 0 {
		t.Errorf("status %d, and on standard error:\n%s", status, &problems.text)
	}
}

// TestWatchThroughOutage: a node that stops is told of once, and the command
// goes on when one listens again.
func TestWatchThroughOutage(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	port := testkit.FreePort(t)
	flags := []string{"--port", port, "--log-level", "error"}
	url, stop := serve(t, append(flags, "--name", "old")...)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var out, problems journal
	ended := make(chan int, 1)
	go func() {
		ended <- run(ctx, []string{"watch", "--url", url, "-i", "5ms", "-o", "json"}, stdio{in: strings.NewReader(""), out: &out, err: &problems})
	}()
	testkit.Eventually(t, "the node that is here", func() bool { return out.has("here", "old") })
	stop()
	warned := func(text string) int {
		problems.mu.Lock()
		defer problems.mu.Unlock()
		return strings.Count(problems.text.String(), text)
	}
	testkit.Eventually(t, "a warning", func() bool { return warned("no response, retrying") == 1 })
	_, stop = serve(t, append(flags, "--name", "new")...)
	testkit.Eventually(t, "the next node", func() bool { return out.has("came", "new") && out.has("gone", "old") })
	cancel()
	if status := <-ended; status != exitOK || warned("no response, retrying") != 1 || warned("responding again") != 1 {
		t.Errorf("status %d, and on standard error:\n%s", status, &problems.text)
	}
	stop()
}
