package wire_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/wire"
)

func TestMistypedCommandOptions(t *testing.T) {
	forms := []string{
		`{"role":"rpc","u":"1","cmds":[{"name":"a","fun":"f",%s}]}`,
		`{"role":"rpc","u":"1","refs":"explicit","cmds":[{"name":"a","fun":"f",%s}]}`,
		`{"role":"rpc","u":"1","refs":"strict","cmds":[{"name":"a","fun":"f",%s}]}`,
		`{"role":"rpc","rpc":{"u":"1","cmds":[{"name":"a","fun":"f",%s}]}}`,
	}
	for fields, want := range map[string]string{
		`"at_each":["shard=*"],"require_shards":"2"`: "require_shards",
		`"at_each":["shard=*"],"optional":true`:      "optional",
		`"optional":{"after_ms":"1"}`:                "after_ms",
		`"at_each":"shard=*"`:                        "at_each",
		`"at\u005feach":"shard=*"`:                   "at_each",
		`"for_each":[0]`:                             "for_each",
		`"prefer":"a"`:                               "prefer",
		`"key":[]`:                                   "key",
	} {
		for _, form := range forms {
			text := fmt.Sprintf(form, fields)
			for _, decode := range []func([]byte) (*wire.Request, error){wire.DecodeRequest, wire.ParseRequest} {
				if _, err := decode([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("%s: got %v, want an error about %s", text, err, want)
				}
			}
		}
	}
	// In arguments, the same keys are data.
	if _, err := wire.DecodeRequest(fmt.Appendf(nil, forms[0], `"args":[{"optional":true}],"kwargs":{"prefer":1}`)); err != nil {
		t.Error(err)
	}
}
