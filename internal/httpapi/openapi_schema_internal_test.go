package httpapi

import (
	"cmp"
	"encoding/json"
	"testing"
)

func TestPortableSchema(t *testing.T) {
	const unchanged = ""
	for _, test := range []struct{ schema, want string }{
		{`true`, `{}`},
		{`{"items":true,"prefixItems":[true]}`, `{"items":{},"prefixItems":[{}]}`},
		{`{"additionalProperties":{"properties":{"a":true}}}`, `{"additionalProperties":{"properties":{"a":{}}}}`},
		{`{"$defs":{"a":{"not":true}}}`, `{"$defs":{"a":{"not":{}}}}`},
		{`{"allOf":[{"anyOf":[true]}]}`, `{"if":{},"then":{"allOf":[{"anyOf":[{}]}]}}`},
		{`{"additionalProperties":false}`, unchanged},
		{`{"additionalProperties":true}`, unchanged},
		{`{"const":true,"default":{"items":true},"enum":[true]}`, unchanged},

		{`{"minimum":0,"type":["null","integer"]}`, `{"format":"uint64","minimum":0,"type":["null","integer"]}`},
		{`{"allOf":[{"minimum":1}],"minimum":0,"type":"integer"}`, `{"format":"uint64","minimum":1,"type":"integer"}`},
		{`{"allOf":[{"minimum":0}],"type":"integer"}`, `{"minimum":0,"type":"integer"}`},
		{`{"type":"integer"}`, unchanged},
		{`{"maximum":255,"minimum":0,"type":"integer"}`, unchanged},
		{`{"format":"int32","minimum":0,"type":"integer"}`, unchanged},
	} {
		got, err := json.Marshal(portable(json.RawMessage(test.schema)))
		want := cmp.Or(test.want, test.schema)
		if err != nil || string(got) != want {
			t.Errorf("portable(%s) = %s, %v; want %s", test.schema, got, err, want)
		}
	}
}
