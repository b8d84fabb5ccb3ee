package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestAccessCheck(t *testing.T) {
	token := execute(t.Context(), "", "token")
	file := filepath.Join(t.TempDir(), "access.toml")
	text := "[[caller]]\nname = \"billing\"\ncall = [\"invoice.*\"]\nat = [\"eu\"]\ntoken = \"" + strings.TrimSpace(token.err) + "\"\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	_, missing := os.ReadFile(file + "x")
	for _, row := range []struct {
		args []string
		want outcome
	}{
		{[]string{"--as", "billing", "--loc", "eu", file, "invoice.pay"}, outcome{exitOK, "allowed: \"billing\" may call invoice.*\n", ""}},
		{[]string{"--as", "billing", file, "rows"}, outcome{exitFailed, "", "mpreg: denied: \"billing\" may not call \"rows\"; it may call only invoice.*\n"}},
		{[]string{"--as", "billing", file, "GET /openapi.json"}, outcome{exitOK, "allowed: every caller may list and describe the functions that it may call\n", ""}},
		{[]string{"--as", "billing", "--loc", "eu,us", file, "invoice.pay"}, outcome{exitFailed, "", `mpreg: warning: "eu,us" is checked as a single loc; repeat --loc for several
mpreg: denied: "billing" may call only at eu, but the function is at eu,us: every loc of the selected registration and every resource of its node must be allowed
`}},
		{[]string{"--as", "billing", file + "x", "rows"}, outcome{exitUsage, "", "mpreg: access file: " + missing.Error() + "\n"}},
	} {
		if got := execute(t.Context(), "", append([]string{"access", "check"}, row.args...)...); got != row.want {
			t.Errorf("%q: %+v, want %+v", row.args, got, row.want)
		}
	}
}

func TestAccessCheckOfNodes(t *testing.T) {
	const entries = `caller = [
		{ name = "ops", certificate = "CN=ops", call = ["charge", "list"] },
		{ name = "storefront", certificate = "CN=storefront", node = true },
		{ name = "reports", certificate = "CN=reports", node = true, node_call = ["list"] },
	]`
	const (
		permitted = "node_call permits every node that the call comes through\n"
		limited   = `node "reports" may not call "charge", not even for a client or another node: its node_call list lacks the function` + "\n"
	)
	for _, row := range []struct {
		top, args string
		want      outcome
	}{
		{"", "--via storefront charge", outcome{exitOK, "allowed: " + permitted, ""}},
		{"", "--via reports charge", outcome{exitFailed, "", "mpreg: denied: " + limited}},
		{"", "--via storefront --via reports charge", outcome{exitFailed, "", "mpreg: denied: " + limited}},
		{"", "--as ops --via reports list", outcome{exitOK, `allowed: "ops" may call list; ` + permitted, ""}},
		{"", "--as ops --via reports charge", outcome{exitFailed, "", "mpreg: denied: " + limited}},
		{"", "--as ops --via storefront f", outcome{exitFailed, "", `mpreg: denied: "ops" may not call "f"; it may call only charge, list` + "\n"}},
		{"node_call_trial = true", "--via reports charge", outcome{exitOK, "allowed: only because of node_call_trial; " + limited, ""}},
		{"", "charge", outcome{exitUsage, "", "mpreg: name a client with --as, a node with --via, or either with --certificate\n"}},
	} {
		file := filepath.Join(t.TempDir(), "access.toml")
		if err := os.WriteFile(file, []byte(row.top+"\n"+entries), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := execute(t.Context(), "", append([]string{"access", "check", file}, strings.Fields(row.args)...)...); got != row.want {
			t.Errorf("%s: %+v, want %+v", row.args, got, row.want)
		}
	}
}

func TestAccessCheckOfCertificates(t *testing.T) {
	ca := testkit.NewCA(t)
	t.Chdir(filepath.Dir(ca.File))
	for _, name := range []string{"ops", "reports", "stranger"} {
		ca.IssueHost(name)
	}
	const (
		ops     = `{ name = "ops", certificate = "CN=ops", call = ["list"] },`
		reports = `{ name = "reports", certificate = "CN=rep*", node = true, node_call = ["list"] },`
		all     = `{ name = "all", certificate = "CN=*", node = true },`
		hosts   = `{ name = "hosts", certificate = "*s", node = true },`

		opsEntry     = `entry "ops": as a client it may call list; it may not join as a node` + "\n"
		reportsEntry = `entry "reports": node_call limits it to list; as a client it may call no function` + "\n"
		fault        = `node_call of "reports" never applies as written, because the earlier entry "all" matches all its certificates; ` +
			`it therefore limits "all" too; move "reports" above "all"`

		twice = `{ name = "ops", certificate = "CN=ops", call = ["list"], at = ["eu"], At = ["*"] },`
		fix   = `the entry "ops" is denied, because it has both at and At; keep one of them`
	)
	for _, row := range []struct {
		entries, args string
		status        int
		out, err      string // all of the output, and a part of the errors
	}{
		{ops + reports, "--certificate reports.pem", exitOK, reportsEntry, ""},
		{ops + reports, "--certificate reports.pem charge", exitFailed, reportsEntry, `denied: node "reports" may not call`},
		{ops + reports, "--certificate ops.pem list", exitOK, opsEntry + `allowed: "ops" may call list` + "\n", ""},
		{ops + reports, "--certificate ops.pem --as ops list", exitUsage, "", "omit --as"},
		{ops + reports, "--certificate stranger.pem", exitFailed, "", "no entry of the access file matches the certificate CN=stranger or stranger"},
		{
			ops, "--certificate stranger.pem -o json", exitFailed,
			`{"allowed":false,"why":"no entry of the access file matches the certificate CN=stranger or stranger"}` + "\n", "denied",
		},
		{ops + reports, "--certificate ops-key.pem", exitUsage, "", "ops-key.pem contains no certificate"},
		{ops + reports, "--certificate missing.pem", exitUsage, "", "missing.pem"},
		{ops + reports, "--via reports", exitUsage, "", "name the function"},
		{ops + reports, "--as ops", exitUsage, "", "name the function"},
		{
			ops, "--certificate ops.pem list -o json", exitOK,
			`{"allowed":true,"entry":"ops","node":false,"permissions":"as a client it may call list; it may not join as a node","why":"\"ops\" may call list"}` + "\n", "",
		},
		{all + reports, "--via reports charge", exitUsage, "", fault},
		{all + reports, "--certificate reports.pem", exitUsage, `entry "all": the node_call of "reports" limits it to list; as a client it may call no function` + "\n", fault},
		{all + reports, "--via all charge", exitUsage, "", `denied: "all" may not call "charge": it has the node_call of "reports"`},
		{all + reports, "--via all list", exitUsage, "allowed: node_call permits every node that the call comes through\n", fault},
		{twice + all, "--certificate ops.pem", exitUsage, `entry "ops": it is denied` + "\n", fix},
		{twice + all, "--as ops list", exitUsage, "", "denied: " + fix},
		{hosts + reports, "--via reports charge", exitFailed, "", `warning: the certificate of "reports" may get the entry "hosts"`},
		{hosts + reports, "--via reports list", exitOK, "allowed: node_call permits every node that the call comes through\n", ""},
	} {
		testkit.Must(t, os.WriteFile("access.toml", []byte("caller = ["+row.entries+"]"), 0o600))
		got := execute(t.Context(), "", append([]string{"access", "check", "access.toml"}, strings.Fields(row.args)...)...)
		if got != (outcome{row.status, row.out, got.err}) || !strings.Contains(got.err, row.err) || (got.err == "") != (row.err == "") {
			t.Errorf("%s: got %+v, want %d, %q and errors with %q", row.args, got, row.status, row.out, row.err)
		}
	}
}

func TestStatusListsEntries(t *testing.T) {
	s := status{
		NodeEntries:    map[string][]string{"": {"old"}, "batch": {}, "reports": {"r1"}, "services": {"s1", "s2"}},
		LimitedEntries: []string{"batch", "reports"},
	}
	const want = "entry (unidentified): old entry batch (node_call): no connected node entry reports (node_call): r1 entry services: s1, s2"
	if got := strings.Join(strings.Fields(string(s.text(time.Now()))), " "); !strings.Contains(got, want) {
		t.Errorf("got %q, want it to contain %q", got, want)
	}
}

func TestHintsAboutCertificates(t *testing.T) {
	for message, want := range map[string]string{
		"no entry of the access file matches the certificate CN=a, and there is no token": "give the certificate an entry",
		"a client certificate signed by a trusted CA is required":                         "client CAs issued a.pem",
	} {
		failure := callFailure{target: new(target)}
		failure.target.TLSCert = "a.pem"
		if got := failure.credentialsHint(&mpreg.Error{Message: message}); !strings.Contains(got, want) {
			t.Errorf("%s: got the hint %q, want %q", message, got, want)
		}
	}
}
