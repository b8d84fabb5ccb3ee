package main

import (
	"cmp"
	"context"
	"io"
	"iter"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/registry/contract" //nolint:depguard // shares its rules with Def.Check
	"github.com/mpreg/mpreg/internal/testkit"
)

// registrations maps "name loc…" to a function.
type registrations map[string]any

// checkedNode starts a node with the given functions, and waits until its seed knows them.
func checkedNode(t *testing.T, cfg mpreg.Config, functions registrations, opts ...mpreg.ServerOption) string {
	t.Helper()
	cfg.Name = cmp.Or(cfg.Name, "a")
	server, err := mpreg.NewServer(cfg, append(opts, mpreg.WithLogger(slog.New(slog.DiscardHandler)))...)
	if err != nil {
		t.Fatal(err)
	}
	for key, fn := range functions {
		words := strings.Fields(key)
		server.MustRegister(words[0], fn, words[1:]...)
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve(t.Context()) }()
	t.Cleanup(func() {
		if err := <-served; err != nil {
			t.Errorf("Serve: %v", err)
		}
	})
	if err := server.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, seed := range cfg.Peers {
		testkit.Eventually(t, "the new node's functions", func() bool {
			shown := strings.Fields(peersOf(t, seed)[cfg.Name])
			return len(shown) > 2 && shown[2] != "-"
		})
	}
	return server.URL()
}

func savedFrom(t *testing.T, url string) string {
	t.Helper()
	got := execute(t.Context(), "", "check", "--save", "-", "--url", url)
	if got.status != exitOK || got.err != "" {
		t.Fatalf("saving: %+v", got)
	}
	return got.out
}

func TestCheckChanges(t *testing.T) {
	type order struct{ Cents int }
	type wider struct{ Cents, Tax int }
	type inexact struct{ Cents float64 }
	get, text := func(int) (o order) { return }, func(string) {}
	named := func(name string) any { return mpreg.Func(get, mpreg.Params(name)) }
	const lostKeyword = `get on node a: args[0]: callers may pass this argument as the keyword "id", but the function does not take it so` + "\n"
	for _, test := range []struct {
		name          string
		before, after registrations
		had, has      []string // the node's resources
		want          string   // the problems
	}{
		{name: "unchanged", before: registrations{"get": get, "get gpu": text}, after: registrations{"get": get, "get gpu": text}},
		{name: "additions", before: registrations{"get": get}, has: []string{"ssd"},
			after: registrations{"get": func(int, order) (o wider) { return }, "get gpu": text, "put": text}},
		{name: "loc becomes a resource", before: registrations{"get eu": get}, after: registrations{"get": get}, has: []string{"eu"}},
		{name: "function gone", before: registrations{"get": get, "put": text}, after: registrations{"get": get},
			want: "put: no node provides the function\n"},
		{name: "loc gone", before: registrations{"get eu": get, "get us": get}, after: registrations{"get eu": get},
			want: "get[us]: no node provides the function with these locs\n"},
		{name: "resource gone", before: registrations{"get": get}, after: registrations{"get": get}, had: []string{"gpu"},
			want: "get[gpu]: no node provides the function with these locs\n"},
		{name: "more locs and another type", before: registrations{"get eu": get}, after: registrations{"get eu big": func(int) (o inexact) { return }},
			want: "get[big,eu] on node a: result.Cents: the function may return a float, but callers expect an integer\n"},
		{name: "arity", before: registrations{"get": get}, after: registrations{"get": func(_, _ int) (o order) { return }},
			want: "get on node a: callers send 1 argument, but the function takes 2 arguments\n"},
		{name: "parameter named", before: registrations{"get": get}, after: registrations{"get": named("id")}},
		{name: "parameter renamed", before: registrations{"get": named("id")}, after: registrations{"get": named("key")}, want: lostKeyword},
		{name: "parameter unnamed", before: registrations{"get": named("id")}, after: registrations{"get": get}, want: lostKeyword},
		{name: "reader to bytes", before: registrations{"get": func(io.Reader) {}}, after: registrations{"get": func([]byte) {}},
			want: "get on node a: args[0]: callers may send a stream of bytes, but the function takes bytes, not a stream\n"},
		{name: "stream", before: registrations{"get": get}, after: registrations{"get": func(int) iter.Seq2[order, error] { return nil }},
			want: "get on node a: result: the function returns a stream, but callers do not expect one\n"},
	} {
		t.Run(test.name, func(t *testing.T) {
			saved := savedFrom(t, checkedNode(t, mpreg.Config{Resources: test.had}, test.before))
			got := execute(t.Context(), saved, "check", "-", "--url", checkedNode(t, mpreg.Config{Resources: test.has}, test.after))
			want := outcome{exitFailed, test.want, "mpreg: found 1 breaking change\n"}
			if test.want == "" {
				want = outcome{exitOK, "no breaking changes in 1 function on 1 node\n", ""}
			}
			if got != want {
				t.Errorf("got %+v, want %+v", got, want)
			}
		})
	}
}

func TestCheckCluster(t *testing.T) {
	type order struct{ Cents int }
	get := registrations{"get": func(order) {}}
	a := checkedNode(t, mpreg.Config{}, get)
	saved := savedFrom(t, a)
	checkedNode(t, mpreg.Config{Name: "b", Peers: []string{a}}, get)
	if again := savedFrom(t, a); again != saved {
		t.Errorf("a replica changed the file from\n%s\nto\n%s", saved, again)
	}
	{
		type order struct{ Cents string } // with the same signature text
		checkedNode(t, mpreg.Config{Name: "c", Peers: []string{a}}, registrations{"get": func(order) {}})
		checkedNode(t, mpreg.Config{Name: "d", Peers: []string{a}}, registrations{"get": func(order) {}})
	}
	got := execute(t.Context(), saved, "check", "-", "--url", a, "-o", "json")
	want := `{"breaking":[{"function":"get","nodes":["c","d"],"field":"args[0].Cents",` +
		`"message":"callers may send an integer, but the function takes a string"}],"ok":false,"unchecked":[]}` + "\n"
	if got.status != exitFailed || got.out != want {
		t.Errorf("two nodes differ: %+v", got)
	}
	for node, status := range map[string]int{"b": exitOK, "c": exitFailed, "z": exitUsage} {
		if got := execute(t.Context(), saved, "check", "-", "--url", a, "--node", node); got.status != status {
			t.Errorf("--node %s: %+v", node, got)
		}
	}
	if got := execute(t.Context(), savedFrom(t, a), "check", "-", "--url", a); got.status != exitOK {
		t.Errorf("a mixed cluster against its own description: %+v", got)
	}
}

func TestCheckUnreachableNode(t *testing.T) {
	functions := registrations{"get": func() {}}
	a := checkedNode(t, mpreg.Config{}, functions)
	file := filepath.Join(t.TempDir(), "functions.json")
	if got := execute(t.Context(), "", "check", "--save", file, "--url", a); got != (outcome{}) {
		t.Fatalf("saving: %+v", got)
	}
	saved := savedFrom(t, a)
	checkedNode(t, mpreg.Config{Name: "b", Peers: []string{a}}, registrations{"get": func() {}, "get eu": func() {}},
		mpreg.WithInterceptors(func(mpreg.Invoker) mpreg.Invoker {
			return func(context.Context, *mpreg.Invocation) (mpreg.Value, error) {
				return mpreg.Value{}, mpreg.Errorf(mpreg.Unavailable, "out of order")
			}
		}))
	if got := execute(t.Context(), "", "check", file, "--url", a); got.status != exitNotExecuted || !strings.HasPrefix(got.out, "node b: cannot be checked: ") {
		t.Errorf("checking: %+v", got)
	}
	if got := execute(t.Context(), "", "check", "--save", file, "--url", a); got.status != exitNotExecuted || !strings.Contains(got.err, "nothing saved: node b") {
		t.Errorf("saving: %+v", got)
	}
	if data, err := os.ReadFile(file); err != nil || string(data) != saved {
		t.Errorf("the file has changed: %s, %v", data, err)
	}
}

func TestCheckFiles(t *testing.T) {
	url := checkedNode(t, mpreg.Config{Resources: []string{"ssd"}}, registrations{"gét": func(int) {}, "put": func() {}})
	output := func(args ...string) string {
		return execute(t.Context(), "", append(args, "--url", url, "-o", "json")...).out
	}
	saved := savedFrom(t, url)
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(saved, "\n", "\r\n"))
	if err != nil {
		t.Fatal(err)
	}
	for status, files := range map[int][]string{
		exitOK: {saved, "\ufeff" + saved, utf16, output("describe", "gét") + output("describe", "echo")},
		exitUsage: {
			"", "\n", "[]", "null", "{}", "[{}]", "[null]", "[1]", "text", saved[:len(saved)/2], saved + "]",
			output("functions"), output("peers"), output("status"),
			`[{"name":"put","params":[1],"result":null}]`, `[{"name":"put","params":[null],"result":null}]`,
		},
	} {
		for _, text := range files {
			file := filepath.Join(t.TempDir(), "functions.json")
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			if got := execute(t.Context(), "", "check", file, "--url", url); got.status != status {
				t.Errorf("%q: got %+v, want status %d", text, got, status)
			}
		}
	}
	if got := execute(t.Context(), "", "check", "testdata/missing.json", "--url", url); got.status != exitUsage {
		t.Errorf("a missing file: %+v", got)
	}
	if got := execute(t.Context(), "", "check", "--save", "-", "--url", startNode(t, nil)); got.status != exitFailed || got.out != "" {
		t.Errorf("saving an empty cluster: %+v", got)
	}
}

func TestCheckDeadNodes(t *testing.T) {
	var members []contract.Member
	for _, text := range []string{"a alive", "b dead", "c dead", "c alive", "d left"} {
		name, state, _ := strings.Cut(text, " ")
		members = append(members, contract.Member{Name: name, State: state})
	}
	if got := uncheckedNodes(members, nil); len(got) != 1 || got[0].Nodes[0] != "b" {
		t.Errorf("got %v, want only node b", got)
	}
}
