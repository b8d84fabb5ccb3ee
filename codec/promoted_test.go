package codec_test

import (
	"encoding/json"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg/codec"
)

type (
	labelled struct {
		time.Time
		Label string
		Tool  *int `json:"-"`
	}
	endpoint struct {
		*netip.Addr
		Port int
	}
	framed struct { // it writes all fields itself
		time.Time
		Label string
	}
)

type (
	placed struct {
		time.Time
		Place string
	}
	twice struct {
		labelled
		placed
		N int
	}
)

func (f framed) MarshalJSON() ([]byte, error) { return json.Marshal([]any{f.Time, f.Label}) }

// TestPromotedMethods: a field is not lost without a word because an embedded value writes the
// whole struct.
func TestPromotedMethods(t *testing.T) {
	at, addr := time.Unix(0, 0).UTC(), netip.MustParseAddr("10.0.0.1")
	for _, c := range codecs {
		for _, x := range []any{
			labelled{Time: at, Label: "x"}, &labelled{Label: "x"}, []any{map[string]labelled{"a": {Label: "x"}}},
			struct{ In *labelled }{&labelled{Label: "x"}}, endpoint{&addr, 1},
		} {
			if v, err := codec.Encode(c, x); err == nil || !strings.Contains(err.Error(), "would be dropped") {
				t.Errorf("%s: %+v became %s, %v", c.Name(), x, v, err)
			}
		}
		for _, row := range []struct {
			sent any
			want string
		}{
			{labelled{Time: at, Tool: new(int)}, `"1970-01-01T00:00:00Z"`},
			{[]endpoint{{&addr, 0}}, `["10.0.0.1"]`},
			{framed{at, "x"}, `["1970-01-01T00:00:00Z","x"]`},
			{twice{labelled{Label: "x"}, placed{Place: "y"}, 1}, `{"Label":"x","N":1,"Place":"y"}`}, // two methods of one name are none
			{map[string]any{"a": framed{at, "x"}}, `{"a":["1970-01-01T00:00:00Z","x"]}`},
		} {
			tree, err := encode(t, c, row.sent).Any()
			if err != nil {
				t.Fatal(err)
			}
			if got := encode(t, codec.JSON{}, tree).String(); got != row.want { // with sorted keys
				t.Errorf("%s: %+v became %s, want %s", c.Name(), row.sent, got, row.want)
			}
		}
	}
}
