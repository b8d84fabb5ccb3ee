package main

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestServeWorkers: the processes get their arguments unchanged and their functions get the locs. Each
// process writes its credentials to a file, so that the test can register in its place.
func TestServeWorkers(t *testing.T) {
	dir := t.TempDir()
	child := testkit.ChildArgs("save "+dir, "wait", "echo leaving", "args", "--help", "-1", "a,b", "", "--", "'c'")
	nodeURL, stop := serve(t, append([]string{"--port", "0", "--workers", "2", "--worker-locs", "gpu, zone=a", "--"}, child...)...)
	var keys []string
	testkit.Eventually(t, "two processes run", func() bool {
		keys, _ = filepath.Glob(filepath.Join(dir, "key*"))
		return len(keys) == 2
	})
	worker := registerWith(t, keys[0])
	var functions []struct{ Locs []string }
	got := execute(t.Context(), "", "functions", "--url", nodeURL, "-o", "json")
	if json.Unmarshal([]byte(got.out), &functions) != nil || len(functions) != 1 || strings.Join(functions[0].Locs, " ") != "gpu zone=a" {
		t.Errorf("%+v, want one function with both locs", got)
	}
	_ = worker.Close()
	status, log := stop("node stopped")
	if status != exitOK || strings.Count(log, "msg=<--help><-1><a,b><><--><'c'> ") != 2 || strings.Count(log, "msg=leaving ") != 2 {
		t.Errorf("status %d, log:\n%s", status, log)
	}
}

// registerWith registers a function with the URL and token in a file.
func registerWith(t *testing.T, file string) *websocket.Conn {
	t.Helper()
	key, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	url, token, _ := strings.Cut(strings.TrimSpace(string(key)), " ")
	worker, response, err := new(websocket.Dialer).DialContext(t.Context(), url, http.Header{"Authorization": {"Bearer " + token}})
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	err = worker.WriteMessage(websocket.TextMessage, []byte(`{"role":"server","u":"h","server":{"what":"HELLO","offers":[{"fun":"f"}]}}`))
	if err == nil {
		_, _, err = worker.ReadMessage()
	}
	if err != nil {
		t.Fatal(err)
	}
	return worker
}

func TestServeRejectsWorkers(t *testing.T) {
	script := filepath.Join(t.TempDir(), "worker.py")
	if err := os.WriteFile(script, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]string{
		"-- no-such-program":            `cannot run worker program "no-such-program": executable file not found in`,
		"-- SCRIPT":                     "name its interpreter first",
		"--pprof true":                  "unexpected argument true; to run a worker, put its command after --",
		"--no-such-flag -- PROGRAM":     "unknown flag --no-such-flag",
		"--workers 0 -- PROGRAM":        "invalid --workers 0: expected at least 1",
		"--workers 2":                   "need a command after --",
		"--worker-locs a --":            "need a command after --",
		"--worker-locs a,,b -- PROGRAM": "mpreg: --worker-locs: ",
	} {
		args := strings.Fields("serve --port 0 " + line)
		last := len(args) - 1
		args[last] = strings.NewReplacer("SCRIPT", script, "PROGRAM", testkit.ChildArgs()[0]).Replace(args[last])
		got := execute(t.Context(), "", args...)
		if got.status != exitUsage || got.out != "" || !strings.Contains(got.err, want) {
			t.Errorf("%s: %+v, want status %d and %q", line, got, exitUsage, want)
		}
	}
}
