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
