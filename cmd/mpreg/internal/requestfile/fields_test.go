package requestfile

import (
	"slices"
	"testing"
)

func TestUnknownFields(t *testing.T) {
	all := `"role":"rpc","u":"1","refs":"explicit","return":[],"timeout_ms":1,"traceparent":"","headers":{},"cluster_id":"","node":"",` +
		`"return_intermediate_results":true,"include_execution_summary":true,"wait_for_route":true,"hedge":true,"hedge_ms":1`
	for _, test := range []struct {
		name, request string
		want          []string
	}{
		{"none", `{` + all + `,"cmds":[{"name":"a","fun":"f","args":[],"kwargs":{},"locs":[],"refs":{}}]}`, nil},
		{"fan-out", `{"refs":"strict","cmds":[{"name":"a","fun":"f","at_each":[],"for_each":[],"require_shards":1}]}`, nil},
		{"as the decoder has it, whatever the case", `{"Cmds":[{"Name":"a","fun":"f"}],"cmds":[{"name":"a","FUN":"f"}]}`, nil},
		{"of the request", `{"cmds":[{"name":"a","fun":"f"}],"retrun":[]}`, []string{`"retrun"`}},
		{"of commands", `{"cmds":[{"name":"a","fun":"f"},{"name":"b","fun":"f","arg":1,"loc":[]}]}`, []string{`"cmds[1].arg"`, `"cmds[1].loc"`}},
		{"fields that ask for more messages", `{"cmds":[{"name":"a","fun":"f"}],"stream":true,"window":1,"events":true}`, []string{`"events"`, `"stream"`, `"window"`}},
		{"of an older client", `{"role":"rpc","rpc":{"u":"1","cmds":[{"name":"a","fun":"f","kwarg":{}}]}}`, []string{`"cmds[0].kwarg"`}},
		{"not in arguments", `{"cmds":[{"name":"a","fun":"f","args":[{"x":1}],"kwargs":{"y":1}}]}`, nil},
	} {
		t.Run(test.name, func(t *testing.T) {
			var got []string
			for _, field := range UnknownFields([]byte(test.request)) {
				got = append(got, field.String())
			}
			if !slices.Equal(got, test.want) {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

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
