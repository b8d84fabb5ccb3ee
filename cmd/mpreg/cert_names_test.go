package main

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCertNames(t *testing.T) {
	for _, row := range []struct {
		args  []string
		file  string
		hosts []string // that a client may dial
	}{
		{[]string{"a,b"}, "a", []string{"a", "b"}},
		{[]string{"a, 10.0.0.5,", "db_1"}, "a", []string{"a", "10.0.0.5", "db_1"}},
		{[]string{"[::1],fd00::6747"}, "__1", []string{"::1", "fd00::6747"}},
		{[]string{"*.example.com"}, "_.example.com", []string{"db1.example.com"}},
		{[]string{"a", "example.com."}, "a", []string{"example.com", "example.com."}},
	} {
		dir := t.TempDir()
		made(t, append([]string{"cert", "--dir", dir}, row.args...)...)
		cert, err := tls.LoadX509KeyPair(filepath.Join(dir, row.file+".pem"), filepath.Join(dir, row.file+"-key.pem"))
		if err != nil {
			t.Fatal(err)
		}
		for _, host := range row.hosts {
			if err := cert.Leaf.VerifyHostname(host); err != nil {
				t.Errorf("%q: %v", row.args, err)
			}
		}
	}
}

func TestCertRejectsNames(t *testing.T) {
	const general = "expected an IP address or a host name"
	for name, says := range map[string]string{
		"db1:6747":              "all ports; use db1\n",
		"a,10.0.0.5:6747":       "all ports; use 10.0.0.5\n",
		"[::1]:6747":            "all ports; use ::1\n",
		"wss://db1:6747/mpreg":  "not a URL; use db1\n",
		"dns+wss://[::1]:6747":  "not a URL; use ::1\n",
		"":                      general,
		"a,,b":                  general,
		"a.-x":                  general,
		"a b":                   general,
		"a..b":                  general,
		"*":                     general,
		"db*.example.com":       general,
		"10.0.0.256":            general,
		"10.0.0.0/24":           general,
		"fe80::1%eth0":          general,
		"root@db1":              general,
		"bü cher.example":       general,
		strings.Repeat("a", 64): general,
	} {
		dir := t.TempDir()
		got := execute(t.Context(), "", "cert", "--dir", dir, "first", name)
		if got.status != exitUsage || got.out != "" || !strings.Contains(got.err, says) {
			t.Errorf("%q: %+v, want %q", name, got, says)
		}
		if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
			t.Errorf("%q left files behind: %v, %v", name, files, err)
		}
	}
}

// A caller's name is not a host name, so it may contain a comma or a colon.
func TestCertKeepsCallerName(t *testing.T) {
	dir := t.TempDir()
	made(t, "cert", "--dir", dir, "--client", "team:billing, eu")
	file := filepath.Join(dir, "team_billing, eu")
	cert, err := tls.LoadX509KeyPair(file+".pem", file+"-key.pem")
	if err != nil {
		t.Fatal(err)
	}
	if got := cert.Leaf.Subject.CommonName; got != "team:billing, eu" {
		t.Errorf("the common name is %q", got)
	}
}

func TestCertWarnsOfDroppedNames(t *testing.T) {
	dir := t.TempDir()
	made(t, "cert", "--dir", dir, "a", "*.kept", "mpreg.internal", "10.0.0.5")
	got := execute(t.Context(), "", "cert", "--dir", dir, "a", "*.kept")
	if got.status != exitOK || !strings.Contains(got.err, "no longer valid for mpreg.internal, 10.0.0.5;") {
		t.Errorf("got %+v, want status %v and the text %q", got, exitOK, "no longer valid for mpreg.internal, 10.0.0.5;")
	}
}

func TestCertPrintsNoWildcardURL(t *testing.T) {
	if got := made(t, "cert", "--dir", t.TempDir(), "*.example.com"); strings.Contains(got, "MPREG_URL") {
		t.Errorf("only a wildcard: %s", got)
	}
	if got := made(t, "cert", "--dir", t.TempDir(), "*.example.com", "db1"); !strings.Contains(got, "MPREG_URL=wss://db1:6747") {
		t.Errorf("a wildcard and a host: %s", got)
	}
}

func TestCertForHostThatIsNotASCII(t *testing.T) {
	for hostname, want := range map[string]string{
		"Büro":           "xn--bro-hoa",
		"bücher.example": "xn--bcher-kva.example",
		"Zoë’s laptop":   "localhost",
		"\xff":           "localhost",
		"":               "localhost",
		"DB1":            "DB1",
	} {
		if got := ownNames(hostname)[0]; got != want {
			t.Errorf("the first name of host %q is %q, want %q", hostname, got, want)
		}
	}
	got, err := splitHosts([]string{"*.bücher.example"})
	if err != nil || got[0] != "*.xn--bcher-kva.example" {
		t.Errorf("got %q, %v, want the wildcard in its ASCII form", got, err)
	}
}
