package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// made runs a command whose output are lines for a file .env, and returns the output.
func made(t *testing.T, args ...string) string {
	t.Helper()
	got := execute(t.Context(), "", args...)
	if got.status != exitOK || got.err != "" {
		t.Fatalf("mpreg %q: %+v", args, got)
	}
	return got.out
}

// inFile puts lines behind those of the file .env.
func inFile(t *testing.T, lines string) {
	t.Helper()
	file, err := os.OpenFile(".env", os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if _, err := file.WriteString(lines); err != nil {
		t.Fatal(err)
	}
}

// TestCertAndTokenSecureCluster: with the output of two commands in .env, nodes and callers of a directory
// trust each other, and others stay out.
func TestCertAndTokenSecureCluster(t *testing.T) {
	inDirectory(t, "")
	inFile(t, made(t, "cert"))
	inFile(t, made(t, "token", "cluster token"))
	nodeURL, stop := serve(t, "--port", "0", "--tls-client-ca", "ca.pem", "--log-level", "error")
	defer stop()
	other, stopOther := serve(t, "--port", "0", "--tls-client-ca", "ca.pem", "--log-level", "error", "--peers", nodeURL)
	defer stopOther()
	if !strings.HasPrefix(nodeURL, "wss://") {
		t.Errorf("the node listens at %s", nodeURL)
	}
	testkit.Eventually(t, "two nodes", func() bool {
		return strings.Count(execute(t.Context(), "", "peers", "--url", other).out, "wss://") == 2
	})
	made(t, "cert", "--dir", "elsewhere")
	made(t, "cert", "--client", "billing")
	for name, row := range map[string]struct {
		args   []string
		status int
		says   string
	}{
		"what .env says":             {nil, exitOK, ""},
		"a caller's certificate":     {[]string{"--tls-cert", "billing.pem", "--tls-key", "billing-key.pem"}, exitOK, ""},
		"another token":              {[]string{"--token", "another"}, exitNotExecuted, "unauthenticated"},
		"a certificate of elsewhere": {[]string{"--tls-cert", "elsewhere/node.pem", "--tls-key", "elsewhere/node-key.pem"}, exitNotExecuted, "certificate"},
		"a node of elsewhere":        {[]string{"--ca", "elsewhere/ca.pem"}, exitNotExecuted, "certificate"},
		"a key without certificate":  {[]string{"--tls-cert", "billing.pem"}, exitUsage, "--tls-key"},
	} {
		got := execute(t.Context(), "", append([]string{"call", "--url", nodeURL, "echo", "1"}, row.args...)...)
		if got.status != row.status || !strings.Contains(got.err, row.says) {
			t.Errorf("%s: %+v, want status %d and %q", name, got, row.status, row.says)
		}
	}
}

// TestCertRenews: a second certificate has the same CA, and files of others stay.
func TestCertRenews(t *testing.T) {
	dir := t.TempDir()
	read := func(name string) string {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return string(data)
	}
	made(t, "cert", "--dir", dir, "db1.example.com", "10.0.0.5")
	ca, cert := read("ca.pem"), read("db1.example.com.pem")
	made(t, "cert", "--dir", dir, "db1.example.com", "10.0.0.5")
	if read("ca.pem") != ca || read("db1.example.com.pem") == cert {
		t.Error("want the same CA, and a new certificate")
	}
	testkit.WantPrivate(t, filepath.Join(dir, "db1.example.com-key.pem"))
	made(t, "cert", "--dir", dir, "--client", "billing")
	made(t, "cert", "--dir", dir, "--client", "billing")
	must(t, os.WriteFile(filepath.Join(dir, "foreign.pem"), nil, 0o600))
	keys := read("db1.example.com-key.pem") + read("billing-key.pem")
	for says, args := range map[string][]string{
		"is not a certificate issued by": {"foreign"},
		`"ca" is reserved`:               {"ca"},
		`"ca-key" is reserved`:           {"--client", "ca-key"},
		`name "a\nb"`:                    {"--client", "a\nb"},
		"is a node certificate":          {"--client", "db1.example.com"},
		"is a client certificate":        {"billing"},
		"invalid host or caller name":    {"../x"},
		"requires a caller name":         {"--client"},
	} {
		got := execute(t.Context(), "", append([]string{"cert", "--dir", dir}, args...)...)
		if got.status != exitUsage || got.out != "" || !strings.Contains(got.err, says) {
			t.Errorf("%q: %+v, want %q", args, got, says)
		}
	}
	if read("db1.example.com-key.pem")+read("billing-key.pem") != keys {
		t.Error("a rejected command replaced a key")
	}
	if err := os.Remove(filepath.Join(dir, "ca-key.pem")); err != nil {
		t.Fatal(err)
	}
	if got := execute(t.Context(), "", "cert", "--dir", dir); got.status != exitUsage || !strings.Contains(got.err, "but not its private key") {
		t.Errorf("without the key of the CA: %+v", got)
	}
}

// TestNewToken: a token for standard output comes with its hash, and a file with a token stays.
func TestNewToken(t *testing.T) {
	first, second := execute(t.Context(), "", "token"), execute(t.Context(), "", "token")
	if first.out == second.out || len(strings.TrimSpace(first.out)) < 26 || !strings.HasPrefix(first.err, "sha256:") {
		t.Errorf("got %+v and %+v", first, second)
	}
	t.Chdir(t.TempDir())
	const file = "token"
	if got, want := made(t, "token", file), "MPREG_TOKEN_FILE="+file+"\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := execute(t.Context(), "", "token", file); got.status != exitUsage || !strings.Contains(got.err, "exists") {
		t.Errorf("a second time: %+v", got)
	}
}
