package schemadefs

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// extract returns the rewritten schemas by their names, together with the table's entries. A name that begins with "in" is that
// of an argument.
func extract(table *Table, schemas [][2]string) map[string]string {
	texts := make([]json.RawMessage, len(schemas))
	for i, s := range schemas {
		texts[i] = json.RawMessage(s[1])
		table.Add(&texts[i], strings.HasPrefix(s[0], "in"))
	}
	all := table.Finish("Error")
	for i, s := range schemas {
		all[s[0]] = texts[i]
	}
	got := make(map[string]string)
	for name, text := range all {
		got[name] = strings.ReplaceAll(string(text), Prefix, "")
	}
	return got
}

func TestTable(t *testing.T) {
	order := func(count string) string {
		return `{"x-struct":"shop.Order","properties":{"lines":{"items":{"x-struct":"shop.Line","properties":{"n":` + count + `}}}}}`
	}
	for name, c := range map[string]struct {
		schemas [][2]string
		want    map[string]string
	}{
		"equal in both directions": {
			[][2]string{{"in", order(`{"x-rules":"gt=0"}`)}, {"out", order(`{}`)}},
			map[string]string{
				"in": `{"$ref":"Order"}`, "out": `{"$ref":"Order"}`,
				"Order": `{"properties":{"lines":{"items":{"$ref":"Line"}}}}`, "Line": `{"properties":{"n":{}}}`,
			},
		},
		"different only in a nested struct": {
			[][2]string{{"in", order(`{"minimum":1}`)}, {"out", order(`{}`)}},
			map[string]string{
				"in": `{"$ref":"OrderInput"}`, "out": `{"$ref":"Order"}`,
				"Order": `{"properties":{"lines":{"items":{"$ref":"Line"}}}}`, "Line": `{"properties":{"n":{}}}`,
				"OrderInput": `{"properties":{"lines":{"items":{"$ref":"LineInput"}}}}`, "LineInput": `{"properties":{"n":{"minimum":1}}}`,
			},
		},
		"a result keeps the plain name": {
			[][2]string{{"in1", `{"x-struct":"a.T"}`}, {"in2", `{"x-struct":"a.T","required":[]}`}, {"out", `{"x-struct":"a.T"}`}},
			map[string]string{"in1": `{"$ref":"T"}`, "in2": `{"$ref":"TInput"}`, "out": `{"$ref":"T"}`, "T": `{}`, "TInput": `{"required":[]}`},
		},
		"names": {
			[][2]string{{"out", `{"anyOf":[{"x-struct":"a.T"},{"x-struct":"b.t"},{"x-struct":"a.Error"},{"x-struct":"数据"},{"x-struct":"3D"}]}`}},
			map[string]string{
				"out": `{"anyOf":[{"$ref":"AT"},{"$ref":"BT"},{"$ref":"AError"},{"$ref":"Object"},{"$ref":"Object3D"}]}`,
				"AT":  `{}`, "BT": `{}`, "AError": `{}`, "Object": `{}`, "Object3D": `{}`,
			},
		},
		"no structs": {
			[][2]string{{"in", `true`}, {"out", `null`}, {"keys", `{"propertyNames":{"x-rules":"uuid"},"default":{"x-struct":"a.T"}}`}},
			map[string]string{"in": `true`, "out": `null`, "keys": `{"default":{"x-struct":"a.T"},"propertyNames":{}}`},
		},
	} {
		if diff := cmp.Diff(c.want, extract(&Table{Omit: []string{"x-rules"}}, c.schemas)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
