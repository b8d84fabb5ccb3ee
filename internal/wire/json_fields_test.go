package wire_test

import (
	"testing"

	"github.com/mpreg/mpreg/internal/nearest"
	"github.com/mpreg/mpreg/internal/wire"
)

func TestFieldSuggestion(t *testing.T) {
	for name, want := range map[string]string{
		"function": "fun", "func": "fun", "Function": "fun", "arguments": "args", "arg": "args", "keyword_args": "kwargs",
		"loc": "locs", "locations": "locs", "references": "refs", "stream": "", "": "", "x": "",
		"foreach": "for_each", "forEach": "for_each", "ateach": "at_each", "required_shards": "require_shards", "require": "require_shards",
	} {
		if got := nearest.Field(name, wire.CommandFields); got != want {
			t.Errorf("%q: %q, want %q", name, got, want)
		}
	}
	for name, want := range map[string]string{
		"commands": "cmds", "cmd": "cmds", "retrun": "return", "timeout": "timeout_ms", "references": "refs",
		"cluster": "cluster_id", "stream": "", "window": "", "events": "", "user": "",
	} {
		if got := nearest.Field(name, wire.RequestFields); got != want {
			t.Errorf("%q: %q, want %q", name, got, want)
		}
	}
}
