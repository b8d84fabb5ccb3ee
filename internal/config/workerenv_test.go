package config_test

import (
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/config"
)

func TestWorkerEnv(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("variable names ignore case")
	}
	for given, want := range map[string]string{
		"":                                   "PYTHONUNBUFFERED=1",
		"PYTHONUNBUFFERED=":                  "PYTHONUNBUFFERED=",
		"http_proxy= no_proxy=a":             "PYTHONUNBUFFERED=1 http_proxy= no_proxy=a",
		"https_proxy=p":                      "NO_PROXY=127.0.0.1 PYTHONUNBUFFERED=1 https_proxy=p no_proxy=127.0.0.1",
		"ALL_PROXY=p NO_PROXY=a,.b":          "ALL_PROXY=p NO_PROXY=a,.b,127.0.0.1 PYTHONUNBUFFERED=1 no_proxy=a,.b,127.0.0.1",
		"ws_proxy=p no_proxy=a NO_PROXY=b":   "NO_PROXY=b,127.0.0.1 PYTHONUNBUFFERED=1 no_proxy=a,127.0.0.1 ws_proxy=p",
		"http_proxy=p no_proxy=a no_proxy=*": "NO_PROXY=* PYTHONUNBUFFERED=1 http_proxy=p no_proxy=*",
	} {
		cmd := exec.Cmd{Env: config.WorkerEnv(append([]string{}, strings.Fields(given)...), "url", "token", "id")}
		env := slices.DeleteFunc(cmd.Environ(), func(v string) bool { return strings.HasPrefix(v, "MPREG_") })
		slices.Sort(env)
		if got := strings.Join(env, " "); got != want {
			t.Errorf("%q: got %q, want %q", given, got, want)
		}
	}
}

// TestWorkerEnvIsCopied checks that processes that share an Env do not overwrite each other's token.
func TestWorkerEnvIsCopied(t *testing.T) {
	shared := make([]string, 0, 16)
	first := config.WorkerEnv(shared, "url", "first", "id")
	config.WorkerEnv(shared, "url", "second", "id")
	if !slices.Contains(first, "MPREG_TOKEN=first") {
		t.Errorf("got %q", first)
	}
}
