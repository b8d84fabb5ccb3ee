package requestfile

import "testing"

func TestStartsWith(t *testing.T) {
	for request, want := range map[string]bool{
		`{"cmds":[{"name":"a"}]}`:              true,
		`{"cmds":[]}`:                          false,
		`{`:                                    false,
		`{"cmds":[{"name":"a"},{"name":"b"}]}`: false,
		`{"cmds":[{"name":"a"},{"name":"b","args":[{"x":["a"]}]},{"name":"c","kwargs":{"k":"b.x"}}]}`:              true,
		`{"cmds":[{"name":"c","args":["b"]},{"name":"b","args":["a.0"]},{"name":"a"}]}`:                            true,
		`{"cmds":[{"name":"a"},{"name":"b","args":[{"a":1}]}]}`:                                                    false,
		`{"cmds":[{"name":"a"},{"name":"b","args":["ab"]}]}`:                                                       false,
		`{"cmds":[{"name":"a"},{"name":"a.x"},{"name":"b","args":["a.x.y"]}]}`:                                     false,
		`{"refs":"explicit","cmds":[{"name":"a"},{"name":"b","args":["a"]}]}`:                                      false,
		`{"refs":"explicit","cmds":[{"name":"a"},{"name":"b","args":[null],"refs":{"/args/0":["a","x",0]}}]}`:      true,
		`{"refs":"explicit","cmds":[{"name":"a"},{"name":"b","args":[null],"refs":{"/args/0":[],"/args/1":[1]}}]}`: false,
		`{"refs":"strict","cmds":[{"name":"a"},{"name":"b","args":["a"]}]}`:                                        false,
		`{"refs":"strict","cmds":[{"name":"a","at_each":["x"]},{"name":"b","refs":{"/key":["a"]}}]}`:               true,
	} {
		if got := StartsWith([]byte(request), "a"); got != want {
			t.Errorf("%s: %t, want %t", request, got, want)
		}
	}
}
