package wire_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/wire"
)

func TestMistypedCommandOptions(t *testing.T) {
	const strict = `{"role":"rpc","u":"1","refs":"strict","cmds":[{"name":"a","fun":"f",%s}]}`
	lenient := []string{
		`{"role":"rpc","u":"1","cmds":[{"name":"a","fun":"f",%s}]}`,
		`{"role":"rpc","u":"1","refs":"explicit","cmds":[{"name":"a","fun":"f",%s}]}`,
		`{"role":"rpc","rpc":{"u":"1","cmds":[{"name":"a","fun":"f",%s}]}}`,
	}
	for _, row := range []struct {
		fields, mistyped string
		hasOption        bool // another field is a valid option, which must not be ignored
	}{
		{`"at_each":["shard=*"],"require_shards":"2"`, "require_shards", true},
		{`"at\u005feach":["shard=*"],"optional":true`, "optional", true},
		{`"key":"k","prefer":"a"`, "prefer", true},
		{`"optional":{"after_ms":"1"}`, "after_ms", false},
		{`"optional":true`, "optional", false},
		{`"at_each":"shard=*"`, "at_each", false},
		{`"for_each":[0]`, "for_each", false},
	} {
		for _, decode := range []func([]byte) (*wire.Request, error){wire.DecodeRequest, wire.ParseRequest} {
			if _, err := decode(fmt.Appendf(nil, strict, row.fields)); err == nil || !strings.Contains(err.Error(), row.mistyped) {
				t.Errorf("strict, %s: got %v, want an error about %s", row.fields, err, row.mistyped)
			}
			for _, form := range lenient {
				text := fmt.Appendf(nil, form, row.fields)
				switch r, err := decode(text); {
				case row.hasOption && (err == nil || !strings.Contains(err.Error(), `need "refs":"strict"`)):
					t.Errorf("%s: got %v, want an error about strict mode", text, err)
				case !row.hasOption && (err != nil || r.Commands[0].Options != nil):
					t.Errorf("%s: got %v, want a plain call", text, err)
				}
			}
		}
	}
}
