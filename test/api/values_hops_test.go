package mpreg_test

import (
	"encoding/json"
	"fmt"
	"math/big"
	"math/rand/v2"
	"net/netip"
	"net/url"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// hop checks that a value arrives at the next node and comes back, alone and as the result of
// another command.
type hop func(t *testing.T, c *mpreg.Client)

func hopOf[T any](t *testing.T, far *mpreg.Server, want T) hop {
	t.Helper()
	name := fmt.Sprintf("hop %d", len(far.Functions()))
	testkit.Must(t, far.Register(name, func(x T) (T, error) { return x, differs(want, x) }))
	return func(t *testing.T, c *mpreg.Client) {
		got, err := mpreg.Call[T](t.Context(), c, name, want)
		testkit.Must(t, err)
		testkit.Must(t, differs(want, got))
		r := mpreg.NewRequest()
		last := r.Add(name, r.Add(name, r.Add("echos", want).Field(0)))
		response, err := c.Do(t.Context(), r)
		testkit.Must(t, err)
		got, err = mpreg.Get[T](response, last)
		testkit.Must(t, err)
		testkit.Must(t, differs(want, got))
	}
}

func differs(want, got any) error {
	diff := cmp.Diff(want, got, cmp.AllowUnexported(url.Userinfo{}, rand.PCG{}),
		cmp.Comparer(func(a, b *big.Int) bool { return a == b || a != nil && b != nil && a.Cmp(b) == 0 }),
		cmp.Comparer(func(a, b netip.Addr) bool { return a == b }))
	if diff != "" {
		return fmt.Errorf("(-want +got):\n%s", diff)
	}
	return nil
}

// TestValuesOverTwoHops: a value arrives as it was sent if the node that was asked passes it on,
// whichever codec the client and the nodes use.
func TestValuesOverTwoHops(t *testing.T) {
	type entry struct {
		At     time.Time
		Took   time.Duration `json:",omitempty"`
		Link   *url.URL
		Random *rand.PCG `json:"random,omitempty"`
		Price  json.Number
		Raw    json.RawMessage `json:",omitempty"`
		Photo  []byte
		Ratio  float32
		Any    any
	}
	far := nodetest.Serve(t, mpreg.Config{Name: "far"}, mpreg.WithCodec(codec.CBOR{}))
	near := nodetest.Serve(t, mpreg.Config{Name: "near", Peers: []string{far.URL()}}, mpreg.WithCodec(codec.CBOR{}))
	link := &url.URL{Scheme: "ws", User: url.UserPassword("me", "secret"), Host: "h"}
	hops := map[string]hop{
		"a struct": hopOf(t, far, entry{
			At: time.Unix(1, 5).UTC(), Took: time.Second, Link: link, Random: rand.NewPCG(1, 2), Price: "12.50",
			Raw: json.RawMessage(`{"a":1.0}`), Photo: []byte{1, 2}, Ratio: 0.1, Any: []any{int64(1), 1.5, nil, "x"},
		}),
		"zero values": hopOf(t, far, []entry{{Price: "0"}}),
		"times":       hopOf(t, far, map[string][]time.Time{"a": {{}, time.Unix(1, 0).UTC()}}),
		"numbers":     hopOf(t, far, []json.Number{"1", "2.50", "123456789012345678901234567890"}),
		"integers":    hopOf(t, far, []*big.Int{big.NewInt(1), nil, new(big.Int).Lsh(big.NewInt(1), 100)}),
		"keys":        hopOf(t, far, map[netip.Addr]map[int]float32{netip.MustParseAddr("10.0.0.1"): {-1: 0.1}}),
		"bytes":       hopOf(t, far, [][]byte{{}, nil, {0xff}}),
		"floats":      hopOf(t, far, [][2]float64{{0.1, -1e300}, {1, 9007199254740993}}),
	}
	nodetest.Acquainted(t, far, near)
	for way, c := range bothWays(t, near) {
		for name, check := range hops {
			t.Run(way+"/"+name, func(t *testing.T) { check(t, c) })
		}
	}
}
