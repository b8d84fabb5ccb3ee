package gofunc_test

import (
	"encoding/json"
	"net/netip"
	"net/url"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/gofunc"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestOnlyMethodsThatSeeTheInputPreventItsReuse(t *testing.T) {
	for name, c := range map[string]struct {
		dst            any
		inJSON, inCBOR bool
	}{
		"other methods": {new([]time.Month), true, true},
		"UnmarshalText": {new(map[string]netip.Addr), true, true},
		"UnmarshalJSON": {new([]json.RawMessage), false, true},
		"UnmarshalCBOR": {new([]cbor.RawMessage), false, false},
		"its own form":  {new([]url.Userinfo), false, false},
		"a Value":       {new(struct{ V codec.Value }), false, false},
	} {
		inJSON, inCBOR := gofunc.DecodesPrivately(codec.Value{}, c.dst), gofunc.DecodesPrivately(codec.Raw(codec.CBOR{}, nil), c.dst)
		if inJSON != c.inJSON || inCBOR != c.inCBOR {
			t.Errorf("%s: got %v in JSON and %v in CBOR", name, inJSON, inCBOR)
		}
	}
}

// guessingCaller records the guess for a result.
type guessingCaller struct {
	caller
	guess int64
}

func (c *guessingCaller) Returned(size int64) error {
	c.guess = size
	return nil
}

func TestBufferFitsAResultLikeTheLatest(t *testing.T) {
	type row struct{ Name, EmailAddress string }
	f := newFunc(t, func(n int) []row {
		rows := make([]row, n)
		rows[0].Name = "ada"
		return rows
	})
	call := func(n string) (guess int64) {
		c := new(guessingCaller)
		_, err := f.Call(t.Context(), []codec.Value{codec.Raw(codec.JSON{}, []byte(n))}, nil, c)
		testkit.Must(t, err)
		return c.guess
	}
	call("500")
	if likely := f.LikelySize(4 * 1000); likely < 30*1000 || likely > 33*1000 {
		t.Errorf("1,000 rows of 30 bytes get a buffer of %d", likely)
	}
	if likely := f.LikelySize(200 << 10); likely != 256<<10 || f.LikelySize(1<<20) != 1<<20 {
		t.Errorf("a guess of 200 KiB gets a buffer of %d, and one of 1 MiB gets %d", likely, f.LikelySize(1<<20))
	}
	if guess := call("1"); guess != 4 || f.LikelySize(4*1000) != 4*1000 {
		t.Errorf("a small result has the guess %d, and leaves a buffer of %d", guess, f.LikelySize(4*1000))
	}
}
