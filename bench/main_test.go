package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestMain(m *testing.M) {
	if os.Getenv(processVariable) != "" {
		main() // a test has started this process
		return
	}
	// With the race detector, each child process would otherwise wait a second before it exits.
	if err := os.Setenv("GORACE", os.Getenv("GORACE")+" atexit_sleep_ms=0"); err != nil {
		panic(err)
	}
	testkit.Main(m)
}

// TestTables runs every section briefly, with little data. It checks that they work, not
// their speed. TestContenders and TestExperiments cover the rows that are omitted here.
func TestTables(t *testing.T) {
	chosen, err := choose(`^exact/(get an order, TLS|1 caller, stream up)|` +
		`^application/1 caller|^stubs/gateway, 14|^defaults/(1,536|90|one)|^production/|` +
		`^secured/secured relayed vs net|^graph/chain of 3:|^payload/2 kB struct, CBOR|^transport/in process|` +
		`^upload/(mpreg|grpc-go, 32 KiB)$|` +
		`^streams/down, CBOR|^lan/up|^wan/16 MiB between nodes, 30 ms|^congestion/burst|^idle/|^replicas/(4 replicas, 100|service down)|` +
		`^peers/5,000 calls/s: (mpreg cbor|net/rpc)$|` +
		`^(echo|time)/(mpreg cbor|net/rpc)$|^large/bare|^options/(no options|metrics)$|^overload/1 ×|^rejection/|^slow/`)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	small := settings{rounds: 1, span: time.Millisecond, echo: echoBytes, bulk: 1 << 18, large: 1 << 18, connections: 2}
	if err := tables(t.Context(), small, chosen, &out); err != nil {
		t.Fatal(err)
	}
	if len(chosen) != len(sections) {
		t.Errorf("%d sections of %d", len(chosen), len(sections))
	}
	for _, s := range chosen {
		if err := s.unavailable(); err != nil && os.Getenv("MPREG_TEST_HOSTS") != "require" {
			t.Logf("skipped %s: %v", s.name, err)
			continue
		}
		for _, row := range s.rows {
			row, _, _ = strings.Cut(row, ": ") // a match has its lines for all its contenders
			if !strings.Contains(out.String(), "\n| "+row+" ") {
				t.Errorf("%s has no row %q", s.name, row)
			}
		}
	}
	if t.Failed() {
		t.Log(out.String())
	}
}

func TestUnavailableSectionKeepsItsTables(t *testing.T) {
	name := filepath.Join(t.TempDir(), "PAGE.md")
	begin, end := marks("far")
	text := begin + "old tables\n" + end
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	far := section{name: "far", requires: func() error { return errors.New("needs root") }}
	var out strings.Builder
	if err := tables(t.Context(), settings{page: page(name)}, []section{far}, &out); err != nil {
		t.Fatal(err)
	}
	if got, want := out.String(), "Skipped far: needs root\n\n"; got != want {
		t.Errorf("printed %q, want %q", got, want)
	}
	if got, err := os.ReadFile(name); err != nil || string(got) != text {
		t.Errorf("the page is %q, %v, want %q", got, err, text)
	}
}

func TestRunOneRow(t *testing.T) {
	var out, usage strings.Builder
	args := []string{"-run", "^echo/limit", "-rounds", "2", "-for", "1ms", "-profile", t.TempDir()}
	if err := run(t.Context(), args, &out, &usage); err != nil {
		t.Fatal(err)
	}
	if got := strings.Count(out.String(), "\n| limit "); got != 1 {
		t.Errorf("the selected row appears %d times", got)
	}
	if strings.Contains(out.String(), "\n| "+baseline) {
		t.Error("a row appears that was not selected")
	}
}

func TestRunRejects(t *testing.T) {
	for _, row := range []struct{ arg, want string }{
		{"-run=(", "missing closing"},
		{"-run=unknown", "echo/net/rpc"}, // the error lists the rows
		{"-rounds=0", "-rounds of 1 or more"},
		{"-for=0s", "a positive -for"},
		{"-bytes=-1", "-bytes of 0 or more"},
		{"stray", "no positional arguments"},
		{"-profile=/nonexistent/dir", "-profile"},
		{"-write=/nonexistent/page.md", "-write"},
	} {
		var out, usage strings.Builder
		err := run(t.Context(), []string{row.arg}, &out, &usage)
		if err == nil || !strings.Contains(err.Error(), row.want) {
			t.Errorf("%s: got %v, want %q in it", row.arg, err, row.want)
		}
		if out.Len() > 0 {
			t.Errorf("%s: ran despite the error:\n%s", row.arg, out.String())
		}
	}
}
