package testkit

import (
	"os"
	"testing"
)

func TestIsolateEnvironment(t *testing.T) {
	variables := []struct{ name, before, want string }{
		{"MPREG_PEERS", "ws://production.invalid", ""},
		{"mpreg_url", "ws://production.invalid", ""},
		{"MPREG_CONTEXT_FILE", "contexts.json", os.DevNull},
		{"MPREG_TEST_PYTHON", "require", "require"},
		{"OTEL_TRACES_SAMPLER", "always_off", ""},
		{"https_proxy", "http://proxy.invalid", "http://proxy.invalid"},
		{"NO_PROXY", "", "intranet,127.0.0.1,localhost"},
		{"no_proxy", "intranet", "intranet,127.0.0.1,localhost"},
	}
	for _, v := range variables {
		t.Setenv(v.name, v.before)
	}
	IsolateEnvironment()
	for _, v := range variables {
		if got := os.Getenv(v.name); got != v.want {
			t.Errorf("%s: got %q, want %q", v.name, got, v.want)
		}
	}
}
