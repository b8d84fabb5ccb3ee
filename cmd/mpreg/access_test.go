package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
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
		{"", "charge", outcome{exitUsage, "", "mpreg: name a client with --as, or a node with --via\n"}},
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
