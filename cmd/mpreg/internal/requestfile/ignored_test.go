package requestfile

import (
	"strings"
	"testing"
)

func withFields(fields string) string { return `{"cmds":[{"name":"a","fun":"f"}],` + fields + `}` }

func withCommand(mode, fields string) string {
	return requestOf(mode, `{"name":"a","fun":"f"}, { "name" : "b", "fun":"f",`+fields+`}`)
}

func warningsOf(t *testing.T, request string) (warnings []string) {
	t.Helper()
	if _, err := Parse("f.json", []byte(request)); err != nil {
		t.Errorf("%s: got %v, want a valid request", request, err)
	}
	for _, field := range IgnoredFields([]byte(request)) {
		warnings = append(warnings, field.Warning())
	}
	return warnings
}

func TestIgnoredFields(t *testing.T) {
	const each = `"refs":{"/args/0":["a"]},"for_each":["/args/0"],`
	for _, test := range []struct{ request, want string }{
		{withFields(`"retrun":[]`), `unknown field "retrun": did you mean "return"?`},
		{withFields(`"rpc":{}`), `unknown field "rpc": remove it`},
		{withFields(`"window":1`), `"window": mpreg run prints only whole results`},
		{withFields(`"events":true`), `"events": remove it, and use --timeline`},
		{withFields(`"hedge_ms":5`), `"hedge_ms": add "hedge":true`},
		{withFields(`"traceparent":"abc"`), `"traceparent": use the W3C format`},
		{withFields(`"node":"x","Node":"y"`), `"Node": another field`},
		{withFields(`"cmds":[{"name":"b","fun":"f"}]`), `"cmds": another field`},
		{withFields(`"headers":{"a":"1","a":"2"}`), `"headers.a": another field`},
		{`{"timeout_ms":5,"rpc":` + withFields(`"u":"1"`) + `}`, `"timeout_ms": it is outside the request`},
		{`{"role":"rpc","rpc":` + withCommand("", `"kwarg":{}`) + `}`, `"cmds[1].kwarg": did you mean "kwargs"?`},

		{withCommand("", `"after":"a"`), `"cmds[1].after": it needs "refs":"strict" in the request, and field "after" must be a list`},
		{withCommand("", `"After":["a"]`), `"cmds[1].After": it needs "refs":"strict" in the request, and the spelling "after"`},
		{withCommand("", `"optional":true`), `field "optional" must be an object`},
		{withCommand("", `"optional":{"after_ms":"1s"}`), `field "optional.after_ms" must be a number`},
		{withCommand("", `"Target_Cluster":"x"`), `it needs the spelling "target_cluster"`},
		{withCommand("", `"args":[1],"args":[1]`), `"cmds[1].args": another field`},
		{withCommand("", `"kwargs":{"x":1,"x":2}`), `"cmds[1].kwargs.x": another field`},
		{withCommand("explicit", `"refs":{"/key":["a"],"/key":["a",0]}`), `"cmds[1].refs./key": another field`},
		{withCommand("explicit", `"item_paths":{"/args/0":["id"]}`), `"cmds[1].item_paths": it needs "refs":"strict"`},
		{withCommand("explicit", `"defaults":{"/args/0":{"depth":1}}`), `"cmds[1].defaults": it needs "refs":"strict"`},

		{withCommand("strict", `"optional":{"after":5}`), `"cmds[1].optional.after": did you mean "after_ms"?`},
		{withCommand("strict", `"defaults":{"/key":{"depth":1,"valeu":0}}`), `"cmds[1].defaults./key.valeu": did you mean "value"?`},
		{withCommand("strict", `"key":"k","refs":{"/key":["a"]}`), `"cmds[1].key": the reference at "/key" overrides it`},
		{withCommand("strict", each+`"defaults":{"/args/0":{"depth":1}}`), `"cmds[1].defaults./args/0": its reference selects no field`},
		{withCommand("strict", each+`"defaults":{"/for_each":{"depth":1}}`), `"cmds[1].defaults./for_each": its reference selects no field`},
	} {
		got := warningsOf(t, test.request)
		if len(got) != 1 || !strings.Contains(got[0], test.want) {
			t.Errorf("%s: got %q, want one warning with %q", test.request, got, test.want)
		}
	}
}

func TestEffectiveFieldsGetNoWarning(t *testing.T) {
	for _, request := range []string{
		withFields(`"role":"rpc","u":"1","return":[],"timeout_ms":1,"headers":{"a":"1","A":"2"},"cluster_id":"c","node":"n"`),
		withFields(`"return_intermediate_results":true,"include_execution_summary":true,"wait_for_route":true,"hedge":true,"hedge_ms":1`),
		withFields(`"traceparent":"00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"`),
		`{"Cmds":[{"Name":"a","FUN":"f"}],"Hedge":false}`,
		`{"cmds":[{"name":"a","fun":"f","key":1}],"refs":"\u0073trict"}`,
		withCommand("", `"args":[{"after":1}],"kwargs":{"optional":{"x":1}},"locs":[],"after":null,"target_cluster":"c"`),
		withCommand("", `"kwargs":{"x":1},"kwargs":{"y":2}`),
		withCommand("strict", `"after":["a"],"prefer":["p"],"at_each":["s"],"require_shards":1,"optional":{"After_MS":1,"fallback":{"x":1}}`),
		withCommand("strict", `"refs":{"/args/0":["a","list"]},"for_each":["/args/0"],"item_paths":{"/args/0":["id"]},`+
			`"defaults":{"/args/0":{"depth":1,"value":{"x":1}},"/for_each":{"depth":1}}`),
		withCommand("strict", `"refs":{"/args/0":["a"]},"item_paths":{"/args/0":["id"]},"defaults":{"/args/0":{"depth":1}}`),
	} {
		if got := warningsOf(t, request); got != nil {
			t.Errorf("%s: got %q, want no warning", request, got)
		}
	}
}
