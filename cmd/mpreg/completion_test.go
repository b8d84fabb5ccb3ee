package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestComplete(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	url := startNode(t, func(register func(string, any, ...string)) {
		register("train", func(string) bool { return true })
		register("train", func(string) bool { return true }, "gpu")
		register("tr;reboot", func() {})
	})
	for _, test := range []struct {
		typed string // words with spaces between them
		want  string // words that fit
	}{
		{"p", "peers ping"},
		{"peers --tls-", "--tls-cert --tls-key --tls-server-name"},
		{"peers --wi", "--wide"},
		{"peers -o ", "text json"},
		{"peers --output j", "json"},
		{"peers --output = j", "json"}, // as bash has it
		{"peers --output =", "text json"},
		{"peers --output=j", "--output=json"},
		{"peers --wide --output j", "json"},
		{"run ", ""}, // files
		{"peers --ca ", ""},
		{"completion ", "bash zsh fish"},
		{"access ", "check"},
		{"call --url " + url + " tr", "train"},
		{"call --url=" + url + " --timeout 3s ec", "echo echos"},
		{"call --url " + url + " train ", ""},
		{"call --url " + url + " -- ec", "echo echos"},
		{"ping --url " + url + " n", "node-1"},
		{"call --url " + url + " --node ", "node-1"},
		{"call --url ws://127.0.0.1:" + testkit.FreePort(t) + " ", ""},
		{"nonsense --nonsense ", ""},
	} {
		got := execute(t.Context(), "", append([]string{"complete"}, strings.Split(test.typed, " ")...)...)
		var words []string
		for line := range strings.Lines(got.out) {
			word, _, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
			words = append(words, word)
		}
		if diff := cmp.Diff(test.want, strings.Join(words, " ")); diff != "" || got.status != exitOK || got.err != "" {
			t.Errorf("%q: %+v\n(-want +got):\n%s", test.typed, got, diff)
		}
	}
	if got, want := execute(t.Context(), "", "complete", "pi").out, "ping\tMeasure the round-trip time to a node\n"; got != want {
		t.Errorf("with its explanation: %q, want %q", got, want)
	}
}

// TestCompletionScripts has each shell read its script and complete a line. The
// functions of zsh's line editor work only in a terminal, so the test has its own.
func TestCompletionScripts(t *testing.T) {
	testkit.SkipIfShort(t, "bash, zsh and fish")
	binary := build(t)
	t.Setenv("PATH", filepath.Dir(binary)+string(os.PathListSeparator)+os.Getenv("PATH"))
	for shell, test := range map[string]struct{ line, want string }{
		"bash": {`eval "$(mpreg completion bash)"; COMP_WORDS=(mpreg peers --output j); COMP_CWORD=3; _mpreg; echo "${COMPREPLY[@]}"
			COMP_WORDS=(mpreg pee ''); COMP_CWORD=1; _mpreg; echo "${COMPREPLY[@]}"`, "json\npeers\n"},
		"zsh": {`compdef() { : }; compadd() { shift 4; echo "$@" }; _files() { echo files }; source <(mpreg completion zsh)
			words=(mpreg peers --output j); CURRENT=4; _mpreg; words=(mpreg pee); CURRENT=2; _mpreg; words=(mpreg run ''); CURRENT=3; _mpreg`, "json\npeers\nfiles\n"},
		"fish": {`mpreg completion fish | source; complete -C 'mpreg peers --output j'; complete -C 'mpreg access '`,
			"json\ncheck\tReport whether a caller may call a function, and why\n"},
	} {
		t.Run(shell, func(t *testing.T) {
			if _, err := exec.LookPath(shell); err != nil {
				if os.Getenv("MPREG_TEST_SHELLS") == "require" {
					t.Fatal(err)
				}
				t.Skip(err)
			}
			command := exec.CommandContext(t.Context(), shell, "-c", test.line)
			command.Env = append(os.Environ(), "HOME="+t.TempDir())
			out, err := command.CombinedOutput()
			if diff := cmp.Diff(test.want, string(out)); diff != "" || err != nil {
				t.Errorf("%v\n(-want +got):\n%s", err, diff)
			}
		})
	}
}
