package codec_test

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/mpreg/mpreg/codec"
)

// orderState is an enum that reads any unknown name as its zero value.
type orderState int

func (s orderState) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[orderState]string{1: "open", 2: "paid"}[s])
}

func (s *orderState) UnmarshalJSON(data []byte) error {
	*s = map[string]orderState{`"open"`: 1, `"paid"`: 2}[string(data)]
	return nil
}

// wholeDollars holds cents, and writes another number than it holds.
type wholeDollars int

func (d wholeDollars) MarshalJSON() ([]byte, error) { return json.Marshal(int(d) / 100) }

func (d *wholeDollars) UnmarshalJSON(data []byte) error {
	n, err := strconv.Atoi(string(data))
	*d = wholeDollars(100 * n)
	return err
}

// calendarDay inherits an AppendText method that disagrees with its own MarshalText.
type calendarDay struct{ time.Time }

func (d calendarDay) MarshalText() ([]byte, error) { return d.AppendFormat(nil, time.DateOnly), nil }

func (d *calendarDay) UnmarshalText(text []byte) (err error) {
	d.Time, err = time.Parse(time.DateOnly, string(text))
	return err
}

// portRule decodes itself with encoding/json, and counts the attempts.
type portRule struct {
	Attempts int
	Name     string
	Ports    []int
}

func (r *portRule) UnmarshalJSON(data []byte) error {
	type plain portRule
	r.Attempts++
	return json.Unmarshal(data, (*plain)(r))
}

// onlyBytes writes its text as a byte string, and reads nothing else.
type onlyBytes string

func (b onlyBytes) MarshalText() ([]byte, error) { return []byte(b), nil }
func (b onlyBytes) MarshalCBOR() ([]byte, error) { return cbor.Marshal([]byte(b)) }

func (b *onlyBytes) UnmarshalCBOR(data []byte) error {
	var content any
	err := cbor.Unmarshal(data, &content)
	*b = onlyBytes(content.([]byte))
	return err
}

// trueBytes is binary data in both codecs.
type trueBytes string

func (b trueBytes) MarshalJSON() ([]byte, error) { return json.Marshal([]byte(b)) }
func (b trueBytes) MarshalCBOR() ([]byte, error) { return cbor.Marshal([]byte(b)) }

func TestMethodsReadWhatOthersSend(t *testing.T) {
	type status struct{ Ready int }
	states := map[orderState]int{1: 10, 2: 20}
	days := map[calendarDay]int{{time.Date(2024, 2, 29, 0, 0, 0, 0, time.UTC)}: 1}
	for name, test := range map[string]struct{ sent, want any }{
		"enum keys":             {states, states},
		"enum keys as integers": {map[int]int{1: 10, 2: 20}, states},
		"enum keys as digits":   {map[string]int{"1": 10, "2": 20}, states},
		"enum keys as names":    {map[string]int{"open": 10, "paid": 20}, states},
		"scaled keys":           {map[wholeDollars]int{1200: 1}, map[wholeDollars]int{1200: 1}},
		"inherited AppendText":  {days, days},
		"forwarded integers": {
			map[string]any{"Name": `v1.0 "2.0"`, "Ports": []any{8080.0, -10.0}},
			portRule{Attempts: 1, Name: `v1.0 "2.0"`, Ports: []int{8080, -10}},
		},
		"a forwarded float stays one":  {[]any{1.0}, json.RawMessage("[1.0]")},
		"a type that reads only bytes": {onlyBytes("text"), onlyBytes("text")},
		"bytes that look like text":    {trueBytes("text"), []byte("text")},
		"unknown keys in a field":      {map[string]any{"S": map[string]int{"Wanted": 3}}, struct{ S *status }{&status{}}},
		"unknown keys in an element":   {[]map[string]int{{"Wanted": 3}}, []status{{}}},
	} {
		for _, c := range []codec.Codec{codec.JSON{}, codec.CBOR{}} {
			got := reflect.New(reflect.TypeOf(test.want))
			v, err := codec.Encode(c, test.sent)
			if err == nil {
				err = v.DecodeArgument(got.Interface())
			}
			if err != nil || !reflect.DeepEqual(got.Elem().Interface(), test.want) {
				t.Errorf("%s in %s: got %+v and error %v, want %+v", name, c.Name(), got.Elem(), err, test.want)
			}
		}
	}
}

func TestMethodsStillReject(t *testing.T) {
	for _, test := range []struct {
		text string
		dst  any
		want string
	}{
		{`{"Ports":[80.0,80.05]}`, new(portRule), "80.05"},
		{`{"9223372036854775808":1}`, new(map[orderState]int), "out of range"},
		{` {"Wanted":3}`, new(*struct{ Ready int }), `has no field "Wanted"`},
	} {
		err := codec.Raw(nil, []byte(test.text)).DecodeArgument(test.dst)
		if !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%s into %T: got the error %v, want %q in it", test.text, test.dst, err, test.want)
		}
	}
}
