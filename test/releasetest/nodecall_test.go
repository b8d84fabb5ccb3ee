package releasetest_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/atomicfile"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// eachReleaseWithoutNodeCall runs test with the releases that have an access file, but not the key node_call.
func eachReleaseWithoutNodeCall(t *testing.T, test func(t *testing.T, old, today *version)) {
	t.Helper()
	commits := releases(t)
	eachCommit(t, commits[slices.Index(commits, secondRelease):slices.Index(commits, seventhRelease)+1], test)
}

// writeServiceAccess writes an access file that begins with top, and ends with the given lines in the entry of reports.
func writeServiceAccess(t *testing.T, name, top, reports string) string {
	t.Helper()
	text := top + "\n"
	for _, service := range []string{"billing", "storefront", "released", "reports"} {
		text += fmt.Sprintf("[[caller]]\nname = %q\ncertificate = 'CN=%[1]s'\nnode = true\ncall = ['*']\n", service)
	}
	testkit.Must(t, os.WriteFile(name+".new", []byte(text+reports), 0o600))
	testkit.Must(t, atomicfile.Rename(name+".new", name))
	return name
}

const onlyQuotes = "node_call = ['quote']"

// serveReleased starts a released node with mutual TLS and the named access file.
func serveReleased(t *testing.T, old *version, ca *testkit.CA, file string) *node {
	t.Helper()
	cert, key := ca.Issue("released")
	return serveCommand(t, old, "released", "--access", file, "--tls-cert", cert, "--tls-key", key, "--tls-ca", ca.File, "--tls-client-ca", ca.File)
}

// TestReleasedProviderReportsNodeCall gives the rule to a released node, as happens to an old replica of the provider.
func TestReleasedProviderReportsNodeCall(t *testing.T) {
	eachReleaseWithoutNodeCall(t, func(t *testing.T, old, _ *version) {
		file := filepath.Join(t.TempDir(), "access.toml")
		for _, top := range []string{"", "node_call_trial = true"} {
			writeServiceAccess(t, file, top, onlyQuotes)
			_, stderr, status := script{t: t, version: old}.command("", "serve", "--port=0", "--access", file)
			if status == 0 || !strings.Contains(stderr, "node_call") {
				t.Errorf("start with the rule: got the status %d and %q, want an error about node_call", status, stderr)
			}
		}

		ca := testkit.NewCA(t)
		released := serveReleased(t, old, ca, writeServiceAccess(t, file, "", ""))
		writeServiceAccess(t, file, "", onlyQuotes)
		client := connectAs(t, ca, released.url, "reports")
		testkit.Eventually(t, "the released node warns that it cannot load node_call", func() bool {
			client.Call(t.Context(), "echo", 1) // early releases look at the file only for a call
			return strings.Contains(released.errors.String(), "node_call")
		})
	})
}

func connectAs(t *testing.T, ca *testkit.CA, url, holder string) *mpreg.Client {
	t.Helper()
	cert, key := ca.Issue(holder)
	option, err := mpreg.TLSFromFiles(mpreg.TLSFiles{Cert: cert, Key: key, CA: ca.File})
	testkit.Must(t, err)
	return nodetest.Connect(t, url, option, mpreg.WithoutDiscovery()) // the tests choose the coordinator
}

// TestNoCallPassesNodeCallThroughRelease has a released node coordinate or relay every call to a provider with the rule.
func TestNoCallPassesNodeCallThroughRelease(t *testing.T) {
	eachReleaseWithoutNodeCall(t, func(t *testing.T, old, _ *version) {
		ca := testkit.NewCA(t)
		dir := t.TempDir()
		open := writeServiceAccess(t, filepath.Join(dir, "open.toml"), "", "")
		released := serveReleased(t, old, ca, open)
		serve := func(service, name string, log *testkit.Journal) *mpreg.Server {
			file, err := access.Open(name)
			testkit.Must(t, err)
			cfg := mpreg.Config{Name: service, Peers: []string{released.url}, Unreachable: true, TLSCA: ca.File, TLSClientCA: ca.File}
			cfg.TLSCert, cfg.TLSKey = ca.Issue(service)
			return nodetest.Serve(t, cfg, append(file.Options(testkit.Quiet), mpreg.WithLogger(log.Logger()))...)
		}
		var log testkit.Journal
		var charges atomic.Int64
		billing := serve("billing", writeServiceAccess(t, filepath.Join(dir, "billing.toml"), "", onlyQuotes), &log)
		billing.MustRegister("charge", func() { charges.Add(1) })
		billing.MustRegister("quote", func(ctx context.Context) string { return mpreg.InfoFromContext(ctx).Sender })
		for name, caller := range map[string]struct {
			client *mpreg.Client
			code   mpreg.Code
		}{
			"relayed for reports":        {serve("reports", open, new(testkit.Journal)).Client(), mpreg.Unavailable},
			"relayed for storefront":     {serve("storefront", open, new(testkit.Journal)).Client(), mpreg.Unavailable},
			"coordinated for reports":    {connectAs(t, ca, released.url, "reports"), mpreg.PermissionDenied},
			"coordinated for storefront": {connectAs(t, ca, released.url, "storefront"), mpreg.PermissionDenied},
		} {
			sender, err := mpreg.Call[string](t.Context(), caller.client.With(mpreg.WaitForRoute(), mpreg.Timeout(patience)), "quote")
			if err != nil || sender != "" {
				t.Errorf("%s, quote: got the sender %q and %v, want success without a sender", name, sender, err)
			}
			_, err = caller.client.Call(t.Context(), "charge")
			testkit.WantError(t, name+", charge", err, caller.code, mpreg.ExecutedNo)
		}
		if got := charges.Load(); got != 0 {
			t.Errorf("charge has run %d times, want none", got)
		}
		log.Await(t, "a node runs a release without node_call")
	})
}
