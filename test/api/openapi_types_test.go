package mpreg_test

import (
	"context"
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/evolvepb/oldpb"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

type (
	shipment struct {
		From, To postalAddress
		Inner    *shipment `json:",omitempty"`
	}
	postalAddress struct {
		City string `json:",omitempty"`
	}
	resultPage[T any] struct{ Items []T }
	noShipmentError   struct{ Wanted postalAddress }
)

func (*noShipmentError) Error() string { return "no shipment" }

// componentsOf returns the schemas of a node's OpenAPI document, in JSON. It checks that each reference resolves.
func componentsOf(t *testing.T, s *mpreg.Server) map[string]string {
	t.Helper()
	text := fetchText(t, s, "GET", "/openapi.json", "", "")
	var document struct {
		Components struct{ Schemas map[string]json.RawMessage }
	}
	testkit.Must(t, json.Unmarshal([]byte(text), &document))
	schemas := make(map[string]string)
	for name, schema := range document.Components.Schemas {
		schemas[name] = strings.ReplaceAll(string(schema), "#/components/schemas/", "")
	}
	for _, rest := range strings.Split(text, `"#/components/schemas/`)[1:] {
		if name, _, _ := strings.Cut(rest, `"`); schemas[name] == "" {
			t.Errorf("the reference to %s does not resolve", name)
		}
	}
	if strings.Contains(text, "$defs") || strings.Contains(text, "x-struct") {
		t.Errorf("the document has a part of a description: %s", text)
	}
	return schemas
}

func TestOpenAPINamesTypes(t *testing.T) {
	mpreg.RegisterError(2801, (*noShipmentError)(nil))
	far := nodetest.NewServer(t, mpreg.Config{})
	far.MustRegister("send", func(shipment) (p *shipment) { return })
	far.MustRegister("list", func(postalAddress) (p resultPage[shipment]) { return })
	far.MustRegister("rename", func(*oldpb.Renamed) {})
	nodetest.Run(t, far)
	s := nodetest.Serve(t, mpreg.Config{Peers: []string{far.URL()}})
	nodetest.Acquainted(t, s, far)
	testkit.RegisterWorker(t, s.URL(), `{"fun":"weigh","schema":{"params":[],"result":{"type":"object","x-struct":"Weight","properties":{}}}}`)

	got := componentsOf(t, s)
	for name, want := range map[string]string{
		"Shipment": `{"properties":{"From":{"$ref":"PostalAddress"},"Inner":{"anyOf":[{"$ref":"Shipment"},{"type":"null"}]},` +
			`"To":{"$ref":"PostalAddress"}},"required":["From","To"],"type":"object"}`,
		"ShipmentInput": `{"properties":{"From":{"$ref":"PostalAddress"},"Inner":{"anyOf":[{"$ref":"ShipmentInput"},{"type":"null"}]},` +
			`"To":{"$ref":"PostalAddress"}},"type":"object"}`,
		"PostalAddress":      `{"properties":{"City":{"type":"string"}},"type":"object"}`,
		"PostalAddressInput": "",
		"ResultPageShipment": `{"properties":{"Items":{"items":{"$ref":"Shipment"},"type":["null","array"]}},"required":["Items"],"type":"object"}`,
		"NoShipmentError":    `{"properties":{"Wanted":{"$ref":"PostalAddress"}},"required":["Wanted"],"type":"object"}`,
		"Weight":             `{"additionalProperties":true,"properties":{},"type":"object"}`,
	} {
		if diff := cmp.Diff(want, got[name]); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
	const registered = `"code":{"const":2801,"type":"integer"},"details":{"properties":{"data":{"$ref":"NoShipmentError"},"error_name":{"const":"noShipmentError"`
	if !strings.Contains(got["RegisteredError"], registered) || !strings.Contains(got["Renamed"], `"user"`) {
		t.Errorf("got the errors %s, and the message %s", got["RegisteredError"], got["Renamed"])
	}
}

// No two types share a name, and none takes one that the document or a generated client has already.
func TestOpenAPINamesAreDistinct(t *testing.T) {
	type (
		Error       struct{ A int }
		getResponse struct{ B int }
		URL         struct{ C int }
		part        struct{ D int }
		partInput   struct{ E int }
	)
	s := nodetest.Serve(t, mpreg.Config{})
	s.MustRegister("get", func(Error, URL, url.URL) (r getResponse) { return })
	s.MustRegister("put", func(part, partInput) (p part) { return })
	{
		type part struct{ F int }
		s.MustRegister("put", func() (p part) { return }, "v2")
	}
	got := componentsOf(t, s)
	for name, key := range map[string]string{
		"Error": "error", "MpregTestError": "A", "MpregTestGetResponse": "B", "MpregTestURL": "C", "UrlURL": "Host",
		"Part": "D", "MpregTestPartInput": "D", "PartInput": "E", "Part2": "F",
	} {
		if !strings.Contains(got[name], `{"`+key+`":`) && !strings.Contains(got[name], `,"`+key+`":`) {
			t.Errorf("%s lacks %s: %s; the names are %q", name, key, got[name], slices.Sorted(maps.Keys(got)))
		}
	}
}

// An error may belong to the function that an authorizer hides.
func TestOpenAPIHidesErrorsWithAFunction(t *testing.T) {
	mpreg.RegisterError(2801, (*noShipmentError)(nil))
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithEntryAuthorizer(func(_ context.Context, call *mpreg.Invocation) error {
		if len(call.Args) > 0 && strings.Contains(call.Args[0].String(), "hidden") {
			return mpreg.Errorf(mpreg.PermissionDenied, "hidden")
		}
		return nil
	}))
	s.MustRegister("open", func() {})
	if componentsOf(t, s)["NoShipmentError"] == "" {
		t.Error("the error is missing although every function is visible")
	}
	s.MustRegister("hidden", func() {})
	if got := componentsOf(t, s); got["NoShipmentError"]+got["RegisteredError"] != "" {
		t.Errorf("got the errors %s", got["RegisteredError"])
	}
}
