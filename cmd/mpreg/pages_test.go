package main

import (
	"io"
	"net/http"
	"strings"
	"testing"
)

// readPage sends a request to a page of a node, and returns the status and the body.
func readPage(t *testing.T, method, nodeURL, path, body string) (status int, answer string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, "http"+strings.TrimPrefix(nodeURL, "ws")+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(text)
}

// TestLevelOfRunningNode: the log tells more from the moment when it is asked to.
func TestLevelOfRunningNode(t *testing.T) {
	nodeURL, stop := serve(t, "--port", "0", "--log", "json", "--log-level", "error")
	for _, row := range []struct {
		method, body string
		status       int
		says         string
	}{
		{http.MethodGet, "", http.StatusOK, "ERROR"},
		{http.MethodPut, "loud", http.StatusBadRequest, "debug, info, warn or error"},
		{http.MethodPut, "debug", http.StatusOK, "DEBUG"},
		{http.MethodGet, "", http.StatusOK, "DEBUG"},
	} {
		if status, answer := readPage(t, row.method, nodeURL, "/log/level", row.body); status != row.status || !strings.Contains(answer, row.says) {
			t.Errorf("%s %q: got %d %s, want %v and the text %v", row.method, row.body, status, answer, row.status, row.says)
		}
	}
	if got := execute(t.Context(), "", "call", "--url", nodeURL, "echo", "1"); got.status != exitOK {
		t.Errorf("got %+v, want status %v", got, exitOK)
	}
	if _, log := stop("node stopped"); !strings.Contains(log, `"msg":"connection opened"`) {
		t.Errorf("the log has no debug line: %s", log)
	}
}

// TestProfiles: a node offers profiles only if it was told to.
func TestProfiles(t *testing.T) {
	for _, row := range []struct {
		args   []string
		status int
	}{{nil, http.StatusUpgradeRequired}, {[]string{"--pprof"}, http.StatusOK}} {
		nodeURL, stop := serve(t, append(row.args, "--port", "0", "--log-level", "error")...)
		for _, path := range []string{"/debug/pprof/", "/debug/pprof/goroutine?debug=1"} {
			if status, answer := readPage(t, http.MethodGet, nodeURL, path, ""); status != row.status {
				t.Errorf("%v %s: got %d %s, want %v", row.args, path, status, answer, row.status)
			}
		}
		stop()
	}
}
