package main

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/testkit"
)

// inDirectory runs the rest of the test in a directory with a file .env, and without
// variables of the command line.
func inDirectory(t *testing.T, file string) {
	t.Helper()
	t.Chdir(t.TempDir())
	for _, name := range []string{"MPREG_URL", "MPREG_TOKEN", "MPREG_CA"} {
		t.Setenv(name, "") // so that it is restored
		if err := os.Unsetenv(name); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(".env", []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestEnvFilePrecedence: all commands read .env, as serve does. A variable that is set
// wins over it, and a flag over both.
func TestEnvFilePrecedence(t *testing.T) {
	node := func(name string) string {
		return startNode(t, func(register func(string, any, ...string)) { register("where", func() string { return name }) })
	}
	inFile, inVariable := node("file"), node("variable")
	inDirectory(t, "\ufeffexport MPREG_URL='"+inFile+"' # the test's\r\n")
	check := func(want outcome, args ...string) {
		t.Helper()
		if diff := cmp.Diff(want, execute(t.Context(), `{"cmds":[{"name":"a","fun":"where"}]}`, args...), cmp.AllowUnexported(outcome{})); diff != "" {
			t.Errorf("mpreg %q (-want +got):\n%s", args, diff)
		}
	}
	check(outcome{exitOK, "file\n", ""}, "call", "where")
	check(outcome{exitOK, "{\"a\":\"file\"}\n", ""}, "run", "-", "-o", "json")
	check(outcome{exitOK, "variable\n", ""}, "call", "where", "--url", inVariable)
	t.Setenv("MPREG_URL", `"`+inVariable+`"`) // as docker run --env-file sets it
	check(outcome{exitOK, "variable\n", ""}, "call", "where")

}

// TestInvalidEnvFile: a call never goes to another node than the one of the file without
// a word.
func TestInvalidEnvFile(t *testing.T) {
	url := startNode(t, nil)
	const misspelt = "unknown environment variable MPREG_TOKNE; did you mean MPREG_TOKEN?"
	for file, want := range map[string]outcome{
		"MPREG_URL=" + url + "\nnot a line\n":     {exitOK, "1\n", ""},
		"MPREG_URL=" + url + "\nMPREG_TOKNE=t\n":  {exitOK, "1\n", "mpreg: warning: " + misspelt + "\n"},
		"MPREG_URL=$NOBODY_HAS_SET_THIS\n":        {exitUsage, "", "line 1 of .env refers to an unset variable"},
		"MPREG_URL=\"" + url + "\" x\nA=1\n":      {exitUsage, "", "MPREG_URL: line 1 of .env is not a NAME=value assignment"},
		"A=1\n{\"MPREG_URL\": \"" + url + "\"}\n": {exitUsage, "", "MPREG_URL: line 2 of .env is not a NAME=value assignment"},
		"A=$NOBODY_HAS_SET_THIS\nMPREG_URL=$A\n":  {exitUsage, "", "line 2 of .env depends on line 1, which refers to an unset variable"},
		"MPREG_URL=" + url + "\nA\x00=\x001\x00":  {exitUsage, "", "reading .env: line 2 has a NUL byte"},
	} {
		inDirectory(t, file)
		got := execute(t.Context(), "", "call", "echo", "1")
		if got.status != want.status || got.out != want.out || !strings.Contains(got.err, want.err) || want.err == "" && got.err != "" {
			t.Errorf("%q: got %+v, want %+v", file, got, want)
		}
	}
}

func TestEnvironmentOverridesReference(t *testing.T) {
	inDirectory(t, "NODE="+testkit.Nowhere+"\nMPREG_URL=${NODE}\n")
	t.Setenv("NODE", startNode(t, nil))
	if got, want := execute(t.Context(), "", "call", "echo", "1"), (outcome{exitOK, "1\n", ""}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestServeStopsIfAccessFileIsInDoubt(t *testing.T) {
	for _, file := range []string{"MPREG_ACCESS=$NOBODY_HAS_SET_THIS\n", "MPREG_ACCESS='access.toml\n", "MPREG_ACCESS access.toml"} {
		inDirectory(t, file)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // stops a node that does start
		got := execute(ctx, "", "serve", "--port", "0")
		cancel()
		if got.status != exitUsage || !strings.Contains(got.err, "MPREG_ACCESS: line 1 of .env") {
			t.Errorf("%q: got %+v", file, got)
		}
	}
}

// TestEmptyURL: a variable that is empty means the default, as a node's do.
func TestEmptyURL(t *testing.T) {
	inDirectory(t, "")
	t.Setenv("MPREG_URL", "")
	line, err := parse(t.Context(), []string{"call", "echo"}, stdio{})
	if err != nil {
		t.Fatal(err)
	}
	for _, flag := range line.Flags() {
		if flag.Name == "url" && line.FlagValue(flag) != defaultURL() {
			t.Errorf("the URL is %q, want %q", line.FlagValue(flag), defaultURL())
		}
	}
}
