package requestfile

import "testing"

func TestFieldSuggestion(t *testing.T) {
	for name, want := range map[string]string{
		"function": "fun", "func": "fun", "Function": "fun", "arguments": "args", "arg": "args", "keyword_args": "kwargs",
		"loc": "locs", "locations": "locs", "references": "refs", "stream": "", "": "", "x": "",
		"foreach": "for_each", "forEach": "for_each", "ateach": "at_each", "required_shards": "require_shards", "require": "require_shards",
	} {
		if got := meantField(name, commandFields); got != want {
			t.Errorf("%q: %q, want %q", name, got, want)
		}
	}
	for name, want := range map[string]string{
		"commands": "cmds", "cmd": "cmds", "retrun": "return", "timeout": "timeout_ms", "references": "refs",
		"cluster": "cluster_id", "stream": "", "window": "", "events": "", "user": "",
	} {
		if got := meantField(name, requestFields); got != want {
			t.Errorf("%q: %q, want %q", name, got, want)
		}
	}
}
