package wire_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/wire"
)

var certificates = []wire.Certificate{{Use: "ca", DueMS: 1, ExpiresMS: wire.MaxCertificateMS}, {Use: "node"}}

func TestCertificatesEncoding(t *testing.T) {
	const want = "\x01\x01\x02ca\x00\x00\x00" + "\x01\x09\x05" + "\x01\x01\x05\x80\x01"
	if got := catalogText(t, &wire.Catalog{Certificates: []wire.Certificate{{Use: "ca", DueMS: 5, ExpiresMS: 128}}}); got != want {
		t.Errorf("got %x, want %x", got, want)
	}
	longer := strings.Replace(want, "\x09\x05", "\x09\x06", 1) + "\x00"
	if _, err := wire.DecodeCatalog(longer); err != nil {
		t.Errorf("with bytes after the list: %v", err)
	}
	if _, err := wire.MergeParts([]string{longer}); err == nil {
		t.Error("merging dropped the bytes after the list")
	}
}

func TestCertificatesRoundTrip(t *testing.T) {
	catalog := &wire.Catalog{Departures: departures, Certificates: certificates}
	text := catalogText(t, catalog)
	if got, err := wire.DecodeCatalog(text); err != nil || !reflect.DeepEqual(got, catalog) {
		t.Errorf("got %+v, %v; want %v", got, err, catalog)
	}
	for n := range len(text) {
		if _, err := wire.DecodeCatalog(text[:n]); err == nil {
			t.Errorf("accepted the first %d of %d bytes", n, len(text))
		}
	}
	delta := &wire.Delta{Departures: departures, Certificates: certificates}
	if got, err := wire.DecodeDelta(deltaText(t, delta)); err != nil || !reflect.DeepEqual(got, delta) {
		t.Errorf("got %+v, %v; want %v", got, err, delta)
	}
}

func TestOnlyDeltaWithCertificatesReplacesThem(t *testing.T) {
	deltas := []*wire.Delta{{Certificates: certificates[1:]}, {Certificates: certificates}, {}}
	for split := range deltas {
		catalog := &wire.Catalog{Certificates: certificates[:1]}
		catalog = catalog.Apply(wire.MergeDeltas(deltas[:split])).Apply(wire.MergeDeltas(deltas[split:]))
		if !slices.Equal(catalog.Certificates, certificates) {
			t.Errorf("split at %d: got %+v", split, catalog.Certificates)
		}
	}
}

func TestInvalidCertificates(t *testing.T) {
	for name, list := range map[string][]wire.Certificate{
		"too many": slices.Repeat(certificates[:1], wire.MaxCertificates+1),
		"no use":   {{}},
		"too late": {{Use: "ca", DueMS: wire.MaxCertificateMS + 1}},
	} {
		if _, err := wire.AppendCatalog(nil, &wire.Catalog{Certificates: list}); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}
