package schema

import (
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestSchemaString(t *testing.T) {
	for text, want := range map[string]string{
		`true`:                                   "any",
		`{}`:                                     "any",
		`null`:                                   "any",
		`{"type":"integer"}`:                     "integer",
		`{"type":["null"]}`:                      "any",
		`{"type":["a","b"]}`:                     "a or b",
		`{"type":"array"}`:                       "array",
		`{"type":["null","integer"]}`:            "integer, or null",
		`{"type":"string","format":"date-time"}`: "string (date-time)",
		`{"type":["null","string"],"contentEncoding":"base64"}`:  "string (base64), or null",
		`{"type":"array","items":{"type":"array","items":true}}`: "list of list of any",
		`{"type":"object"}`: "object",
		`{"type":"object","additionalProperties":{"type":"number"}}`:               "map of number",
		`{"type":"object","additionalProperties":false}`:                           "object",
		`{"type":"object","properties":{"a":true},"additionalProperties":{"x":1}}`: "object",
		`{"type":7}`:          `{"type":7}`,
		`{"items":["draft"]}`: `{"items":["draft"]}`,
		``:                    "any",
	} {
		if got := Parse(json.RawMessage(text)).String(); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

// FuzzSchema: any schema of a worker's function is shown somehow.
func FuzzSchema(f *testing.F) {
	for _, seed := range []string{"true", `{"type":["null","array"],"items":{}}`, `{"type":"object","properties":{"a":null},"additionalProperties":{"type":"x"}}`, "{"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s := Parse(json.RawMessage(text))
		if s.String() == "" {
			t.Errorf("%q is shown as nothing", text)
		}
		s.Fields(1)
	})
}

func TestSchemaFields(t *testing.T) {
	s := Parse(json.RawMessage(`{"type":"object","properties":{
		"lr":{"type":"number","description":"the learning rate"},
		"any":true,
		"none":null,
		"tags":{"type":"array","items":{"type":"object","properties":{"key":{"type":"string"}}}},
		"by":{"type":"object","additionalProperties":{"type":"object","properties":{"n":{"type":"integer"}}}}}}`))
	want := []Field{
		{1, "any", "any", ""},
		{1, "by", "map of object", ""},
		{2, "n", "integer", ""},
		{1, "lr", "number", "the learning rate"},
		{1, "none", "any", ""},
		{1, "tags", "list of object", ""},
		{2, "key", "string", ""},
	}
	if diff := cmp.Diff(want, s.Fields(1), cmp.AllowUnexported(Field{})); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestRepeatedStructIsListedOnce(t *testing.T) {
	const place = `{"type":"object","$ref":"#/$defs/Node"}`
	s := Parse(json.RawMessage(`{"type":"object","properties":{"a":` + place + `,"b":` + place + `},
		"$defs":{"Node":{"properties":{"next":` + place + `}}}}`))
	want := []Field{{1, "a", "object (Node)", ""}, {2, "next", "object (Node)", ""}, {1, "b", "object (Node)", ""}}
	if diff := cmp.Diff(want, s.Fields(1)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
