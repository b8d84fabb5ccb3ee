package wire_test

import (
	"encoding/hex"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

func replicaCatalog(resources ...string) *wire.Catalog {
	return &wire.Catalog{Resources: resources, Functions: []wire.Offer{
		{Name: "a", Locs: []string{"gpu"}, Signature: "(int) string", Idempotent: true, Slots: 2},
		{Name: "b", Doc: strings.Repeat("d", wire.MinSharedCatalog)},
	}}
}

func encodeCatalog(t *testing.T, c *wire.Catalog) string {
	t.Helper()
	text, err := wire.AppendCatalog(nil, c)
	testkit.Must(t, err)
	return string(text)
}

func functionsDigest(t *testing.T, c *wire.Catalog) wire.FunctionsDigest {
	t.Helper()
	shared, _ := wire.SplitCatalog(encodeCatalog(t, c))
	if shared == nil {
		t.Fatal("the catalog was not split")
	}
	return shared.Digest()
}

// Nodes of all later versions must compute this digest, or they fetch each other's lists needlessly.
func TestFunctionsDigestIsStable(t *testing.T) {
	const want = "79ab834c381fb1f5dad46407f86df8c6c61ad7f240c7a1b1cfeea5315211da9c"
	if got := functionsDigest(t, replicaCatalog()); hex.EncodeToString(got[:]) != want {
		t.Errorf("got the digest %x, want %s", got, want)
	}
}

func TestReplicasShareFunctions(t *testing.T) {
	shared, _ := wire.SplitCatalog(encodeCatalog(t, replicaCatalog("zone=1")))
	replica := replicaCatalog("gpu", "zone=2")
	replica.Certificates = []wire.Certificate{{Use: "node", DueMS: 1, ExpiresMS: 2}}
	slices.Reverse(replica.Functions)
	if functionsDigest(t, replica) != shared.Digest() {
		t.Error("the digest depends on resources, certificates or order")
	}

	_, remainder := wire.SplitCatalog(encodeCatalog(t, replica))
	runtime.GC() // the offers must be decoded again
	joined, err := shared.Join(remainder)
	testkit.Must(t, err)
	got, err := wire.DecodeCatalog(joined)
	testkit.Must(t, err)
	slices.Reverse(replica.Functions)
	if diff := cmp.Diff(replica, got); diff != "" || !wire.IsRemainder(remainder) {
		t.Errorf("joined catalog (-want +got):\n%s", diff)
	}
}

func TestFunctionsDigestCoversEveryField(t *testing.T) {
	original := functionsDigest(t, replicaCatalog())
	for field := range reflect.TypeFor[wire.Offer]().Fields() {
		changed := replicaCatalog()
		switch v := reflect.ValueOf(&changed.Functions[0]).Elem().FieldByIndex(field.Index); v.Kind() {
		case reflect.String:
			v.SetString(v.String() + "x")
		case reflect.Bool:
			v.SetBool(!v.Bool())
		case reflect.Slice:
			v.SetZero()
		default:
			v.SetUint(v.Uint() + 1)
		}
		if functionsDigest(t, changed) == original {
			t.Errorf("the digest ignores %s", field.Name)
		}
	}
}

func TestCatalogsThatAreNotSplit(t *testing.T) {
	withLaterTag := func(text string) string { return text[:len(text)-1] + "\x01\x7f\x00" }
	withoutTags := &wire.Catalog{Functions: replicaCatalog().Functions[1:]}
	repetitive := new(wire.Catalog)
	for i := range 100 {
		repetitive.Functions = append(repetitive.Functions, wire.Offer{Name: fmt.Sprint("f", i), Doc: strings.Repeat("d", 10_000)})
	}
	for name, text := range map[string]string{
		"small":         encodeCatalog(t, &wire.Catalog{Functions: []wire.Offer{{Name: "f"}}}),
		"malformed":     strings.Repeat("x", wire.MinSharedCatalog),
		"later version": withLaterTag(encodeCatalog(t, withoutTags)),
		"repetitive":    encodeCatalog(t, repetitive),
	} {
		if shared, remainder := wire.SplitCatalog(text); shared != nil || remainder != text {
			t.Errorf("%s: the catalog was split", name)
		}
		if wire.IsRemainder(text) {
			t.Errorf("%s: the catalog passes for a remainder", name)
		}
	}
	if wire.IsRemainder(withLaterTag(encodeCatalog(t, new(wire.Catalog)))) {
		t.Error("a remainder of a later version passes for one that can be joined")
	}
}
