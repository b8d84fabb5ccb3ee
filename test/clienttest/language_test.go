package clienttest_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// patience bounds how long a script may run, so that a script that hangs ends.
const patience = 2 * time.Minute

// language runs scripts that use a client.
type language struct {
	name, extension string
	command         []string // without the script
	env             string
}

// languages returns the languages that can run here. One that is required and can't fails the test.
func languages(t *testing.T) (list []language) {
	t.Helper()
	python, err := filepath.Abs(filepath.Join("..", "..", "clients", "python"))
	if err != nil {
		t.Fatal(err)
	}
	type candidate struct {
		language
		required string
		probe    []string
	}
	const socket = `if (typeof WebSocket !== "function") await import("ws")`
	for _, options := range [][]candidate{{
		{language{"Python", ".py", []string{"/usr/bin/python3", "-B"}, "PYTHONPATH=" + python}, "MPREG_TEST_PYTHON", []string{"-c", "import websockets"}},
		{language{"Python", ".py", []string{"python3", "-B"}, "PYTHONPATH=" + python}, "MPREG_TEST_PYTHON", []string{"-c", "import websockets"}},
	}, {
		{language{"JavaScript", ".mjs", []string{"node"}, ""}, "MPREG_TEST_NODE", []string{"--input-type=module", "-e", socket}},
		{language{"JavaScript", ".mjs", []string{"node", "--experimental-websocket"}, ""}, "MPREG_TEST_NODE", []string{"--input-type=module", "-e", socket}},
		{language{"JavaScript", ".mjs", []string{"node", "--import=./testdata/ws.mjs"}, ""}, "MPREG_TEST_NODE", []string{"--input-type=module", "-e", socket}},
	}} {
		found := false
		for _, c := range options {
			if !found && exec.CommandContext(t.Context(), c.command[0], append(c.command[1:], c.probe...)...).Run() == nil {
				list, found = append(list, c.language), true
			}
		}
		if !found && os.Getenv(options[0].required) == "require" {
			t.Errorf("%s=require, and no %s here has a websocket", options[0].required, options[0].name)
		}
	}
	if len(list) == 0 {
		t.Skip("there is neither Python nor Node with a websocket")
	}
	return list
}

// run runs a script of testdata, and returns what it prints.
func (l language) run(t *testing.T, script string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	args = append(append(l.command[1:], filepath.Join("testdata", script+l.extension)), args...)
	cmd := exec.CommandContext(ctx, l.command[0], args...)
	cmd.Env = append(os.Environ(), l.env)
	cmd.Stderr = os.Stderr
	cmd.WaitDelay = 10 * time.Second
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}
