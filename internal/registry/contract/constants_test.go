package contract_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/mpreg/mpreg/internal/registry/contract"
)

func TestSavedConstants(t *testing.T) {
	describe := func(constants string) *contract.Description {
		if constants != "" {
			constants = `"x-constants":` + constants + ","
		}
		return &contract.Description{Signature: "() int", Result: json.RawMessage("{" + constants + `"type":"integer"}`)}
	}
	const saved = `{"x.com/shop.Stage":{"Packed":"0","Sent":"1"}}`
	for name, c := range map[string]struct{ saved, running, want string }{
		"appended":         {saved, `{"x.com/shop.Stage":{"Packed":"0","Sent":"1","Lost":"2"}}`, ""},
		"removed":          {saved, `{"x.com/shop.Stage":{"Packed":"0"}}`, ""},
		"new alias":        {saved, `{"x.com/shop.Stage":{"Packed":"0","Sent":"1","Shipped":"1"}}`, ""},
		"removed alias":    {`{"x.com/shop.Stage":{"Packed":"0","Sent":"1","Shipped":"1"}}`, saved, ""},
		"not saved":        {"", saved, ""},
		"not published":    {saved, "", ""},
		"another keyword":  {`[1,{"a":2}]`, `{"a":{"b":[]}}`, ""},
		"two of one name":  {`{"a.T":{"A":"0"},"b.T":{"A":"1"}}`, `{"a.T":{"A":"0"},"b.T":{"A":"1"}}`, ""},
		"one of two moved": {`{"a.T":{"A":"0"},"b.T":{"A":"1"}}`, `{"c.T":{"A":"1"}}`, ""},
		"one of two renumbered": {
			`{"a.T":{"A":"0"}}`, `{"a.T":{"A":"2"},"b.T":{"A":"0"}}`, "result: the constant A of a.T is 0 for callers, but 2 for the function",
		},
		"inserted in a moved package": {
			saved, `{"x.com/shop/v2.Stage":{"Packed":"0","Paid":"1","Sent":"2"}}`,
			"result: the constant Sent of shop.Stage is 1 for callers, but 2 for the function",
		},
		"renamed": {saved, `{"x.com/shop.Stage":{"Packed":"0","Shipped":"1"}}`, ""},
	} {
		want, err := contract.FromDescription(describe(c.saved), nil)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got := fmt.Sprint(want.Compare(describe(c.running)).Differences); got != "["+c.want+"]" {
			t.Errorf("%s: got %s, want [%s]", name, got, c.want)
		}
	}
}
