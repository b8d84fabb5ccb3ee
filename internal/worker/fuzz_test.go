package worker

import (
	"bytes"
	"encoding/json"
	"slices"
	"testing"

	"github.com/mpreg/mpreg/internal/registry/contract"
)

// FuzzSchemas checks that the schemas that a node accepts from a worker are bounded, need no further cleaning,
// and make a description that mpreg check can read.
func FuzzSchemas(f *testing.F) {
	for _, seed := range []string{
		`{"params":[true,{"type":["string","null"],"default":null,"maxLength":3}],"variadic":true,"result":{"enum":[1e2,"<"]},"stream":true}`,
		`{"params":[{"$ref":"#/$defs/N","$defs":{"N":{"type":"object","required":["a"],"properties":{"a":{"$ref":"#/$defs/N"}}}}}]}`,
		`{"params":[],"keywords":{"allOf":[{"$ref":"#/d/a~1b"}],"d":{"a/b":{"additionalProperties":false,"properties":{"k":{}}}}}}`,
		`{"params":[{"items":[{"not":{}},{"anyOf":[{"minimum":0},{"oneOf":[]}]}]}]}`,
		`{"params":[{"type":"int"}]}`, `{"variadic":true}`, `[`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, field []byte) {
		const budget = 4 << 10
		c := schemaCleaner{budget: budget}
		s, stream, err := c.parseSchemas(field)
		if err != nil {
			if s != nil || len(err.Error()) > 2<<10 {
				t.Fatalf("got %v, %v", s, err)
			}
			return
		}
		size := 0
		for _, schema := range slices.Concat(s.Params, []json.RawMessage{s.Keywords, s.Result}) {
			if !isGiven(schema) {
				continue
			}
			size += len(schema)
			again, err := (&schemaCleaner{budget: maxSchemaBytes}).clean(schema)
			if err != nil || !bytes.Equal(again, schema) {
				t.Fatalf("%s is cleaned again to %s, %v", schema, again, err)
			}
		}
		// The charge is rough: it leaves out escapes, and the names of keywords that hold a schema.
		if charged := budget - c.budget; charged > budget || size > 10*charged {
			t.Fatalf("%d bytes of schemas were charged as %d", size, charged)
		}
		d := &contract.Description{Params: s.Params, Variadic: s.Variadic, Keywords: s.Keywords, Result: s.Result, Stream: stream, Worker: true}
		saved, err := contract.FromDescription(d, nil)
		if err != nil {
			t.Fatal(err)
		}
		if differences := saved.Compare(d).Differences; len(differences) > 0 {
			t.Fatalf("the function differs from itself: %q", differences)
		}
	})
}
