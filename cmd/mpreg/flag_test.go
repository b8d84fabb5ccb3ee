package main

import (
	"bytes"
	"log/slog"
	"reflect"
	"slices"
	"testing"
	"time"
)

// TestFlagsAreReadAsVariables: quotes that a script has kept, and a comma before the first entry of
// a list, mean nothing in a flag.
func TestFlagsAreReadAsVariables(t *testing.T) {
	var out, errs bytes.Buffer
	std := stdio{in: new(bytes.Buffer), out: &out, err: &errs}
	line, err := parse(t.Context(), []string{
		"serve", "--port", `"07001"`, "--peers", `",ws://a:1,ws://b:1,"`, "--resources=,gpu", "--advertise", `ws://"a",ws://"b"`,
		"--name", `"a name"`, "--log-level", `'warn'`, `--pprof="true"`, "--lame-duck", `"1m 30s"`,
		"--stuck-worker-timeout", `"5m"`,
	}, std)
	if err != nil {
		t.Fatal(err)
	}
	c, ok := reflect.TypeAssert[serveCommand](line.Selected().Target)
	if !ok {
		t.Fatalf("got a %v", line.Selected().Target.Type())
	}
	cfg, err := c.config()
	if err != nil {
		t.Fatal(err)
	}
	if cfg.Port != 7001 || cfg.Name != `"a name"` || slog.Level(c.LogLevel) != slog.LevelWarn || !c.Pprof {
		t.Errorf("got the port %d, the name %s, the level %v, pprof %v", cfg.Port, cfg.Name, c.LogLevel, c.Pprof)
	}
	if cfg.LameDuck != 90*time.Second {
		t.Errorf("got the lame-duck period %v", cfg.LameDuck)
	}
	if cfg.StuckWorkerTimeout != 5*time.Minute {
		t.Errorf("got the stuck-worker timeout %v", cfg.StuckWorkerTimeout)
	}
	for _, list := range [][2][]string{
		{cfg.Peers, {"ws://a:1", "ws://b:1"}}, {cfg.Resources, {"gpu"}}, {cfg.AdvertisedURLs, {`ws://"a"`, `ws://"b"`}},
	} {
		if !slices.Equal(list[0], list[1]) {
			t.Errorf("got %q, want %q", list[0], list[1])
		}
	}
}

// TestFlagsOfCalls: a time and a URL may have quotes. An argument, a loc, a keyword, a name and a
// token are passed on as they are typed.
func TestFlagsOfCalls(t *testing.T) {
	line, err := parse(t.Context(), []string{
		"call", "--timeout", `"1m 30s"`, "--loc", `,"gpu"`, "--kw", `a="x"`, "--node", `"n"`, "--token", `"t"`,
		"--url", `"ws://a:1,ws://b:1"`, "-o", `"json"`, "echo", `"12"`, ",b",
	}, stdio{in: new(bytes.Buffer), out: new(bytes.Buffer), err: new(bytes.Buffer)})
	if err != nil {
		t.Fatal(err)
	}
	c, _ := reflect.TypeAssert[callCommand](line.Selected().Target)
	if c.Node != `"n"` || c.Token != `"t"` || c.URL != "ws://a:1,ws://b:1" || c.Output != "json" {
		t.Errorf("got the node %s, the token %s, the URL %s, the output %s", c.Node, c.Token, c.URL, c.Output)
	}
	if time.Duration(c.Timeout) != 90*time.Second || !slices.Equal(c.Loc, []string{`,"gpu"`}) ||
		!slices.Equal(c.Kw, []string{`a="x"`}) || !slices.Equal(c.Args, []string{`"12"`, ",b"}) {
		t.Errorf("got %v, %q, %q, %q", time.Duration(c.Timeout), c.Loc, c.Kw, c.Args)
	}
}
