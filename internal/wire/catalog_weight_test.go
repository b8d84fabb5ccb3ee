package wire_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/wire"
)

func TestParseWeight(t *testing.T) {
	for text, want := range map[string]string{
		"": "", "0": "0%", "0%": "0%", "0.01%": "0.01%", "0.10%": "0.1%", "010%": "10%", "100.00%": "100%",
	} {
		if w, err := wire.ParseWeight(text); err != nil || w.String() != want {
			t.Errorf("%q: got %q, %v; want %q", text, w, err, want)
		}
	}
	for _, text := range []string{"10", "1", "0.1", "%", "-1%", "100.01%", "0.001%", "1e1%", "NaN%", "10 %", "10%\n", "1,5%", strings.Repeat("9", 400) + "%"} {
		if w, err := wire.ParseWeight(text); err == nil {
			t.Errorf("%q: got %q, want an error", text, w)
		}
	}
	for w := wire.Weight(1); w <= 10_001; w += 37 {
		if got, err := wire.ParseWeight(w.String()); got != w || err != nil {
			t.Errorf("%q: got %q, %v", w, got, err)
		}
	}
}

func TestWeightEncoding(t *testing.T) {
	const empty = "\x01\x00\x00\x00\x00"
	for weight, want := range map[string]string{"": empty + "\x00", "0%": empty + "\x01\x0d\x01\x00", "10%": empty + "\x01\x0d\x02\xe8\x07"} {
		w, _ := wire.ParseWeight(weight)
		if got := catalogText(t, &wire.Catalog{Weight: w}); got != want {
			t.Errorf("%q: got %x, want %x", weight, got, want)
		}
		if got, err := wire.DecodeCatalog(want); err != nil || got.Weight != w {
			t.Errorf("%q: decoded %+v, %v", weight, got, err)
		}
	}
	if got, err := wire.DecodeCatalog(empty + "\x01\x0d\x03\xff\xff\x7f"); err != nil || got.Weight.String() != "100%" {
		t.Errorf("a weight above the limit: got %+v, %v; want 100%%", got, err)
	}
	if _, err := wire.DecodeCatalog(empty + "\x01\x0d\x00"); err == nil {
		t.Error("an empty TLV: got no error")
	}
}

func TestWeightSurvivesMergingAndSharing(t *testing.T) {
	weight, _ := wire.ParseWeight("10%")
	catalog := &wire.Catalog{Weight: weight}
	for i := range 200 {
		catalog.Functions = append(catalog.Functions, wire.Offer{Name: fmt.Sprint("function", i)})
	}
	merged, err := wire.MergeParts([]string{catalogText(t, catalog), deltaText(t, &wire.Delta{SetsResources: true})})
	if err != nil {
		t.Fatal(err)
	}
	shared, remainder := wire.SplitCatalog(merged)
	for what, text := range map[string]string{"merged": merged, "remainder": remainder} {
		if got, err := wire.DecodeCatalog(text); err != nil || got.Weight != weight {
			t.Errorf("%s: got %+v, %v; want the weight %v", what, got, err, weight)
		}
	}
	if got := shared.Catalog().Weight; got != 0 {
		t.Errorf("replicas share the weight %v, want none", got)
	}
}
