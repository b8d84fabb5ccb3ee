package clienttest_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// jsSettings returns what clients/js/test/runtime-settings.mjs prints next to a .env file.
func jsSettings(t *testing.T, runtime testkit.Interpreter, dotenv string, args ...string) string {
	t.Helper()
	dir := t.TempDir()
	testkit.Must(t, os.WriteFile(filepath.Join(dir, ".env"), []byte(dotenv+"\n"), 0o600))
	script := testkit.Root("clients", "js", "test", "runtime-settings.mjs")
	return runIn(t, dir, runtime, append([]string{script}, args...)...)
}

// TestJavaScriptDotenvInBun checks that the client's rules apply to a .env file that Bun has already loaded.
func TestJavaScriptDotenvInBun(t *testing.T) {
	t.Parallel()
	bun := testkit.Bun(t)
	for _, c := range []struct {
		dotenv    string
		env, args []string
		want      string
	}{
		{dotenv: "MPREG_URL=$NOPE", want: "cannot use MPREG_URL"},
		{dotenv: "MPREG_URL=${NOPE:?set it}", want: "cannot use MPREG_URL"},
		{dotenv: `MPREG_URL="ws://a`, want: "cannot use MPREG_URL"},
		{dotenv: "MPREG_TOKEN=ab$CD", want: "cannot use MPREG_TOKEN"},
		{dotenv: "H=a\nMPREG_URL=ws://${H}:1\nMPREG_TOKEN='ab$CD'", want: "ws://a:1 ab$CD\n"},
		{dotenv: "MPREG_URL=$NOPE", env: []string{"MPREG_URL=ws://b"}, want: "ws://b "},
		{dotenv: "MPREG_URL=${MPREG_URL:-ws://a}", env: []string{"MPREG_URL=ws://b"}, want: "ws://b "},
		{dotenv: "H=$NOPE\nMPREG_URL=ws://${H}:1", want: "cannot use MPREG_URL"},
		{dotenv: "H=a\nMPREG_URL=ws://${H}:1", env: []string{"H=b"}, want: "ws://b:1 "},
		{dotenv: "MPREG_TOKEN=ab$CD", args: []string{"", "assigned"}, want: " assigned\n"},
	} {
		if got := jsSettings(t, bun.With(c.env...), c.dotenv, c.args...); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %q, want the text %v", c, got, c.want)
		}
	}
}

// TestJavaScriptInDenoWithoutEnvironment checks that only a client without a URL needs the permission.
func TestJavaScriptInDenoWithoutEnvironment(t *testing.T) {
	t.Parallel()
	deno := testkit.Deno(t)
	deno.Args = append(deno.Args, "--deny-env")
	for url, want := range map[string]string{"ws://a": "ws://a undefined\n", "": "--allow-env"} {
		if got := jsSettings(t, deno, "", url); !strings.Contains(got, want) {
			t.Errorf("with URL %q: got %q, want %q", url, got, want)
		}
	}
}
