package main

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/testkit"
)

// accessFile writes an access file with the rights of callers whose tokens are their names.
func accessFile(t *testing.T, rights map[string]string) string {
	t.Helper()
	var text strings.Builder
	for name, right := range rights {
		fmt.Fprintf(&text, "[[caller]]\nname = %q\ntoken = \"sha256:%x\"\n%s\n", name, sha256.Sum256([]byte(name)), right)
	}
	file := filepath.Join(t.TempDir(), "access.toml")
	must(t, os.WriteFile(file, []byte(text.String()), 0o600))
	return file
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestDrain: the node at which the call enters and the node that would stop both have to grant it by name.
func TestDrain(t *testing.T) {
	const granted = `call = ["mpreg.peers", "mpreg.drain"]`
	var peers []string
	start := func(name, ops string) *mpreg.Server {
		file, err := access.Open(accessFile(t, map[string]string{"nodes": "node = true", "ops": ops, "admin": `call = ["*"]`}))
		must(t, err)
		log := slog.New(slog.DiscardHandler)
		s, err := mpreg.NewServer(mpreg.Config{Name: name, Peers: peers}, append(file.Options(log), mpreg.WithLogger(log), mpreg.WithToken("nodes"))...)
		must(t, err)
		served := make(chan error, 1)
		go func() { served <- s.Serve(t.Context()) }()
		t.Cleanup(func() { must(t, <-served) })
		must(t, s.Ready(t.Context()))
		peers = append(peers, s.URL())
		return s
	}
	entry, strict, twin, other := start("entry", granted), start("strict", `call = ["mpreg.*"]`), start("twin", granted), start("twin", granted)
	twin.MustRegister("only", func() {})
	twin.MustRegister("search", func() {}, "shard=0", "shard=1")
	for _, s := range []*mpreg.Server{twin, other} {
		s.MustRegister("search", func() {}, "shard=0")
		s.MustRegister("shared", func() {})
	}
	testkit.Eventually(t, "four nodes and their functions", func() bool {
		n := 0
		for _, m := range entry.Members() {
			n += len(m.Functions)
		}
		return entry.Status().Members.Alive == 4 && n == 6
	})
	t.Setenv("MPREG_URL", entry.URL())
	t.Setenv("MPREG_TOKEN", "ops")
	expect(t, exitNotExecuted, `the call list of "admin" must name it explicitly`, "drain", "entry", "--token", "admin")
	expect(t, exitNotExecuted, `the call list of "ops" must name it explicitly`, "drain", "strict")
	expect(t, exitNotExecuted, `no node "" in the cluster`, "drain", "")
	expect(t, exitUsage, twin.ID(), "drain", "twin")
	expect(t, exitUsage, "different nodes", "drain", "entry", "--node", "strict")
	expect(t, exitOK, "mpreg.drain", "functions", "--all") // the caller may not see all that every node has
	const warnings = "mpreg: warning: twin was the last provider of only\nmpreg: warning: twin was the last provider of search at shard=1\n"
	if got := execute(t.Context(), "", "drain", twin.ID()); got.status != exitOK || !strings.HasPrefix(got.out, "twin is draining") || got.err != warnings {
		t.Errorf("got %+v, want status %v, the prefix %q and err %v", got, exitOK, "twin is draining", warnings)
	}
	for s, want := range map[*mpreg.Server]string{entry: "running", strict: "running", twin: "draining", other: "running"} {
		if got := s.Status().State; got != want {
			t.Errorf("%s is %s, want %s", s.Name(), got, want)
		}
	}
	testkit.Eventually(t, "three nodes", func() bool { return entry.Status().Members.Left == 1 })
	expect(t, exitNotExecuted, "already draining", "drain", twin.ID())
	if got := decoded[map[string]string](t, "drain", "entry"); got["node_id"] != entry.ID() || entry.Status().State != "draining" {
		t.Errorf("the node of the URL: %v, and it is %s", got, entry.Status().State)
	}
}

func TestExplainDrainTimeout(t *testing.T) {
	for executed, want := range map[mpreg.Executed]bool{mpreg.ExecutedMaybe: true, mpreg.ExecutedNo: false} {
		e := mpreg.Errorf(mpreg.DeadlineExceeded, "timed out")
		e.Executed = executed
		if got := explainDrainTimeout(new(target).failed(e, false)); strings.Contains(got.Error(), "shutdown continues") != want {
			t.Errorf("executed %v: %v", executed, got)
		}
	}
}
