package contract_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/registry/contract"
)

// TestWorkerDeclarations compares versions of def f(a: int, b: str = "", *, c: bool = False).
func TestWorkerDeclarations(t *testing.T) {
	const saved = `{"worker":true,"params":[{"title":"a","type":"integer"},{"title":"b","type":"string","default":""}],` +
		`"keywords":{"type":"object","properties":{"a":{"type":"integer"},"b":{},"c":{"type":"boolean"}}},"result":{"type":"integer"}}`
	parse := func(text string) (d *contract.Description) {
		if err := json.Unmarshal([]byte(text), &d); err != nil {
			t.Fatal(err)
		}
		return d
	}
	want, err := contract.FromDescription(parse(saved), nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range [][3]string{
		{"", "", "[]"},
		{`"default":""}`, `"default":""},{"title":"d","default":1},{"title":"e","default":2}`, "[]"},
		{`"default":""}`, `"default":""},{"title":"d"}`, "[callers send 1 or 2 arguments, but the function takes 3 arguments]"},
		{`,"default":""`, ``, "[args[1]: callers may omit this argument, but the function requires it]"},
		{`"a","type":"integer"`, `"a","type":"string"`, "[args[0]: callers may send an integer, but the function takes a string]"},
		{`"b":{}`, `"renamed":{}`, "[kwargs.b: callers may send this keyword argument, but the function does not have it]"},
		{`"boolean"}}`, `"string"}}`, "[kwargs.c: callers may send a boolean, but the function takes a string]"},
		{`"boolean"}}`, `"boolean"}},"required":["c"]`, "[kwargs.c: the function requires this keyword argument, but callers may omit it]"},
		{saved, `{"worker":true,"params":[true],"variadic":true,"keywords":{"type":"object"}}`, "[]"},
	} {
		if got := fmt.Sprint(want.Compare(parse(strings.Replace(saved, tt[0], tt[1], 1))).Differences); got != tt[2] {
			t.Errorf("%s instead of %s: got %s, want %s", tt[1], tt[0], got, tt[2])
		}
	}
}
