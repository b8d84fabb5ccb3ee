package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// wantOutput returns what run prints if these languages are missing.
func wantOutput(missing map[string]error) string {
	var b strings.Builder
	fmt.Fprintln(&b, "Go provides words and report")
	for _, l := range languages {
		if why := missing[l.name]; why != nil {
			fmt.Fprintf(&b, "Skipping %s: %v\n", l.name, why)
		} else {
			fmt.Fprintf(&b, "%s provides %s\n", l.name, l.function)
		}
	}
	if missing["Node"] == nil {
		fmt.Fprintln(&b, `list:   "eins, zwei und drei"`)
	}
	if missing["Python"] == nil {
		fmt.Fprintln(&b, `survey: {Mean:3.67 Median:3 Longest:[three]}`)
		fmt.Fprintln(&b, `error:  mpreg: failed: ValueError: no words, nothing to survey (function "survey", node "go", executed)`)
	}
	if len(missing) > 0 {
		fmt.Fprintln(&b, "graph:  skipped (needs both workers)")
	} else {
		fmt.Fprintln(&b, "graph:  the longest words are functions, whatever, and language; the mean is 6.0 letters")
	}
	return b.String()
}

// absent returns the languages that can't run here, each with the reason.
func absent(t *testing.T) map[string]error {
	t.Helper()
	missing := map[string]error{}
	for _, l := range languages {
		if _, err := l.command(t.Context()); err != nil {
			missing[l.name] = err
		}
	}
	return missing
}

func TestRun(t *testing.T) {
	if testing.Short() {
		t.Skip("-short leaves out tests that need Python and Node.js")
	}
	missing := absent(t)
	for l, why := range missing {
		t.Logf("%s is not tested: %v", l, why)
		if os.Getenv("MPREG_TEST_"+strings.ToUpper(l)) == "require" {
			t.Errorf("MPREG_TEST_%s=require, but %s is unavailable", strings.ToUpper(l), l)
		}
	}
	for range 2 { // the first run must leave no state behind
		var out bytes.Buffer
		if err := run(t.Context(), &out); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(wantOutput(missing), out.String()); diff != "" {
			t.Errorf("output (-want +printed):\n%s", diff)
		}
	}
}

// The program still succeeds when workers are unavailable.
func TestRunAlone(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	missing := absent(t)
	if missing["Node"] == nil {
		t.Fatal("found node on an empty PATH")
	}
	var out bytes.Buffer
	if err := run(t.Context(), &out); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(wantOutput(missing), out.String()); diff != "" {
		t.Errorf("output (-want +printed):\n%s", diff)
	}
}

// A canceled run leaves no process behind: goleak would find the goroutine that
// waits for the process.
func TestRunCanceled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var out bytes.Buffer
	if err := run(ctx, &out); !errors.Is(err, context.Canceled) || out.Len() > 0 {
		t.Errorf("run returned %v and printed %q", err, &out)
	}
}

// An interrupt during a probe is not reported as a missing language.
func TestRunInterrupted(t *testing.T) {
	path := t.TempDir()
	original := languages[0].interpreters
	defer func() { languages[0].interpreters = original }()
	languages[0].interpreters = [][]string{testkit.ChildArgs("save "+path, "hang")}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // only guards against a hang
	defer cancel()
	go func() {
		defer cancel()
		for poll := time.NewTicker(time.Millisecond); ctx.Err() == nil; <-poll.C {
			if started, _ := os.ReadDir(path); len(started) > 0 {
				return
			}
		}
	}()
	var out bytes.Buffer
	if err := run(ctx, &out); !errors.Is(err, context.Canceled) || strings.Contains(strings.ToLower(out.String()), "skip") {
		t.Errorf("run returned %v and printed %q", err, &out)
	}
}
