package codec_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

func TestKeyOrderInJSON(t *testing.T) {
	for _, c := range []struct{ data, plain, kept string }{
		{"\xa2\x61b\x01\x61a\x02", `{"b":1,"a":2}`, `{"b":1,"a":2}`},
		{"\xa2\x61a\x01\x62bb\x02", `{"a":1,"bb":2}`, `{"a":1,"bb":2}`},
		{"\xa2\x61b\x01\x62aa\x02", `{"aa":2,"b":1}`, `{"b":1,"aa":2}`},
		{"\xa2\x09\x81\xa2\x09\x01\x0a\x02\x0a\x03", `{"10":3,"9":[{"10":2,"9":1}]}`, `{"9":[{"9":1,"10":2}],"10":3}`},
	} {
		if got := codec.Raw(codec.CBOR{}, []byte(c.data)).String(); got != c.plain {
			t.Errorf("%x: got %s, want %s", c.data, got, c.plain)
		}
		kept := cborext.KeepOrder([]byte(c.data))
		if got := codec.Raw(codec.CBOR{}, kept).String(); got != c.kept || c.plain == c.kept && string(kept) != c.data {
			t.Errorf("%x became %x, which is %s; want %s, and no needless change", c.data, kept, got, c.kept)
		}
	}
}

func TestKeepOrderWithLongHeads(t *testing.T) {
	for _, n := range []int{23, 24, 255, 256, 1 << 16} {
		ranks := make(map[int]bool)
		var want []string
		for i := range n {
			ranks[i] = true
			want = append(want, fmt.Sprintf(`"%d":true`, i))
		}
		data, err := codec.CBOR{}.Append(nil, ranks)
		if err != nil {
			t.Fatal(err)
		}
		got, err := codec.Raw(codec.CBOR{}, cborext.KeepOrder(data)).MarshalJSON()
		if string(got) != "{"+strings.Join(want, ",")+"}" {
			t.Errorf("%d keys: got %.100s, %v", n, got, err)
		}
	}
}
