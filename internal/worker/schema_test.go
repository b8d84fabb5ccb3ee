package worker

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func TestCleanSchema(t *testing.T) {
	bomb := `{"$ref":"#/$defs/0","$defs":{`
	for i := range 14 {
		bomb += fmt.Sprintf(`"%d":{"anyOf":[%s{}]},`, i, strings.Repeat(fmt.Sprintf(`{"$ref":"#/$defs/%d"},`, i+1), 9))
	}
	for in, want := range map[string]string{
		`true`: `true`,
		`{"$id":"x","x-y":1,"type":["string","null"],"default":null,"maximum":1e2}`:                                   `{"default":null,"maximum":1e2,"type":["string","null"]}`,
		`{"allOf":[{"$ref":"#/definitions/a~1b"}],"title":"p","definitions":{"a/b":{"title":"T","enum":[1]}}}`:        `{"enum":[1],"title":"p"}`,
		`{"$ref":"#/$defs/N","$defs":{"N":{"type":"object","properties":{"next":{"$ref":"#/$defs/N"},"$ref":true}}}}`: `{"properties":{"$ref":true,"next":{}},"type":"object"}`,
		`{"items":[{"type":"integer"},{"$ref":"other.json"}]}`:                                                        `{"prefixItems":[{"type":"integer"},{}]}`,
		`{"default":{"$ref":"#/a"}}`: `{"default":{"$ref":"#/a"}}`,

		`null`:                      "must be an object or a boolean",
		`{"properties":{"a":null}}`: "must be an object or a boolean",
		`{"$ref":"#/$defs/Lost"}`:   "does not resolve",
		`{"type":"int"}`:            `keyword "type"`,
		`{"anyOf":{}}`:              `keyword "anyOf"`,
		`{"required":[1]}`:          `keyword "required"`,
		`{"maxItems":1.5}`:          `keyword "maxItems"`,
		`{"minimum":1e999}`:         `keyword "minimum"`,
		bomb + `"14":{}}}`:          "too large",
	} {
		c := schemaCleaner{budget: maxSchemaBytes}
		got, err := c.clean(json.RawMessage(in))
		if err == nil && string(got) != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%.100s: got %.200s, %v, want %s", in, got, err, want)
		}
	}
}

// TestAfterSent: a callback waits for the calls that have a slot, but not for later ones.
func TestAfterSent(t *testing.T) {
	w, calls := newTestWorker(), 0
	first, second := w.expectCall(), w.expectCall()
	w.AfterSent(func() { calls++ })
	later, last := w.expectCall(), w.expectCall()
	for i, ticket := range []uint64{second, later, first, last} {
		if w.callSent(ticket); calls != i/2 {
			t.Errorf("after %d calls were sent, the callback has run %d times", i+1, calls)
		}
	}
	if w.AfterSent(func() { calls++ }); calls != 2 {
		t.Error("the callback waits although no call is unsent")
	}
}
