package main

import (
	"encoding/json"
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
	script := `echo "$MPREG_URL $MPREG_TOKEN" > "$0/new$$"; mv "$0/new$$" "$0/key$$"; printf '<%s>' "$@"; echo; cat; echo leaving`
	nodeURL, stop := serve(t, "--port", "0", "--workers", "2", "--worker-locs", "gpu, zone=a", "--",
		"/bin/sh", "-c", script, dir, "--help", "-1", "a,b", "", "--", "'c'")
	var keys []string
	eventually(t, "two processes run", func() bool {
		keys, _ = filepath.Glob(filepath.Join(dir, "key*"))
		return len(keys) == 2
	})
	key, err := os.ReadFile(keys[0])
	testkit.Must(t, err)
	workerURL, token, _ := strings.Cut(strings.TrimSpace(string(key)), " ")
	worker := testkit.Dial(t, workerURL, websocket.Dialer{Subprotocols: []string{"mpreg", "mpreg.token." + token}})
	worker.Send(`{"role":"server","u":"h","server":{"what":"HELLO","offers":[{"fun":"f"}]}}`)
	worker.Next()
	var functions []struct{ Locs []string }
	got := execute(t.Context(), "", "functions", "--url", nodeURL, "-o", "json")
	if json.Unmarshal([]byte(got.out), &functions) != nil || len(functions) != 1 || strings.Join(functions[0].Locs, " ") != "gpu zone=a" {
		t.Errorf("%+v, want one function with both locs", got)
	}
	testkit.Must(t, worker.Close())
	status, log := stop("node stopped")
	if status != exitOK || strings.Count(log, "msg=<--help><-1><a,b><><--><'c'> ") != 2 || strings.Count(log, "msg=leaving ") != 2 {
		t.Errorf("status %d, log:\n%s", status, log)
	}
}

func TestServeRejectsWorkers(t *testing.T) {
	script := filepath.Join(t.TempDir(), "worker.py")
	testkit.Must(t, os.WriteFile(script, nil, 0o600))
	for line, want := range map[string]string{
		"-- no-such-program":              `cannot run worker program "no-such-program": executable file not found in`,
		"-- " + script:                    "make it executable, or name its interpreter first",
		"--pprof true":                    "unexpected argument true; to run a worker, put its command after --",
		"--no-such-flag -- /bin/sh":       "unknown flag --no-such-flag",
		"--workers 0 -- /bin/sh":          "invalid --workers 0: expected at least 1",
		"--workers 2":                     "need a command after --",
		"--worker-locs a --":              "need a command after --",
		"--worker-locs a,,b -- /bin/true": "mpreg: --worker-locs: ",
	} {
		got := execute(t.Context(), "", strings.Fields("serve --port 0 "+line)...)
		if got.status != exitUsage || got.out != "" || !strings.Contains(got.err, want) {
			t.Errorf("%s: %+v, want status %d and %q", line, got, exitUsage, want)
		}
	}
}
