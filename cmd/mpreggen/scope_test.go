package main

import (
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestDefaultPrefixOutsideTheModuleIsIgnored(t *testing.T) {
	testkit.Slow(t)
	const output = "package shop\n\nconst BillingCharge mpreg.Def[func() error] = \"shop.Billing.Charge\"\n"
	files := map[string]string{"shop.go": billingSource, "nested/go.mod": "module example.com/nested\n"}
	for _, dir := range []string{"nested/shop", "testdata", "a/vendor/shop", ".backup", "_old"} {
		files[dir+"/billing"+outputSuffix] = output
	}
	enterModule(t, files)
	if messages := execute(t, 0, "-exact Billing"); messages != "" {
		t.Errorf("got needless warnings:\n%s", messages)
	}
}

// A schema would apply the rules of a list to the box around it, and those of a struct to its bytes.
func TestRulesStayOffBoxesAndBytes(t *testing.T) {
	testkit.Slow(t)
	enterModule(t, map[string]string{"shop.go": strings.ReplaceAll(`package shop
		import ("context"; "net/url")
		type Order struct {
			Items []int   'validate:"min=1"'
			Boxed *[]int  'validate:"min=2"'
			Link  url.URL 'jsonschema:"format=uri"'
		}
		type Orders interface{ Put(context.Context, Order) error }`, "'", "`")})
	execute(t, 0, "-exact Orders")
	wantParts(t, readFile(t, "orders_mpreg.go"), `json:"Items" validate:"min=1"`, "`json:\"Boxed\"`", "`json:\"Link\"`")
}
