package mpregproto_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"math/big"
	"reflect"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/specimen"
	"github.com/mpreg/mpreg/internal/wire"
	"github.com/mpreg/mpreg/mpregproto"
	"github.com/mpreg/mpreg/mpregtest"
)

// pricedLine has a quantity beside a price and bytes.
type pricedLine[Q any] struct {
	Price    specimen.Verbatim
	Quantity Q
	Scan     []byte
	Rate     float64
}

// pieces reads only a JSON number.
type pieces int

func (p *pieces) UnmarshalJSON(text []byte) error {
	n, err := strconv.Atoi(string(text))
	*p = pieces(n)
	return err
}

// validatedStock passes its fields to encoding/json.
type validatedStock struct{ Count int }

func (s *validatedStock) UnmarshalJSON(text []byte) error {
	type plain validatedStock
	return json.Unmarshal(text, (*plain)(s))
}

// numberRoutes carry a line to the function "take", which returns what it has received.
var numberRoutes = map[string]func(r *mpreg.Request, line any) *mpreg.Command{
	"literal": func(r *mpreg.Request, x any) *mpreg.Command { return r.Add("take", x) },
	"keyword": func(r *mpreg.Request, x any) *mpreg.Command { return r.Add("take", mpreg.Kwargs{"x": x}) },
	"echo":    func(r *mpreg.Request, x any) *mpreg.Command { return r.Add("take", r.Add("echo", x)) },
	"fallback": func(r *mpreg.Request, x any) *mpreg.Command {
		return r.Add("take", r.Add("fail").Optional(time.Minute, x))
	},
	"Put":       func(r *mpreg.Request, x any) *mpreg.Command { return r.Add("take", x).Put("Rate", r.Add("echo", 0.5)) },
	"collected": func(r *mpreg.Request, _ any) *mpreg.Command { return r.Add("take_last", r.Add("lines")) },
	"fan-out": func(r *mpreg.Request, _ any) *mpreg.Command {
		return r.Add("take_last", r.Add("same", r.Add("lines").Each()))
	},
}

func TestNumberBesideAPriceFitsNumbers(t *testing.T) {
	three := json.Number("3")
	sendQuantity(t, three, 3)
	sendQuantity(t, three, new(uint8(3)))
	sendQuantity(t, three, pieces(3))
	sendQuantity(t, three, time.Duration(3))
	sendQuantity(t, json.Number("-7.10"), float32(-7.1))
	sendQuantity(t, json.Number("1e3"), 1000)
	sendQuantity(t, json.Number("1180591620717411303424"), new(big.Int).Lsh(big.NewInt(1), 70))
	sendQuantity(t, []json.Number{"1", "2.5"}, []float64{1, 2.5})
	sendQuantity(t, map[string]*json.Number{"a": &three}, map[string]int{"a": 3})
	sendQuantity(t, struct{ Count json.Number }{three}, validatedStock{3})
	sendQuantity(t, json.Number("1.5E+3"), json.Number("1.5E+3"))
}

// sendQuantity sends a quantity along each route, to a function that declares the type of want.
func sendQuantity[S, R any](t *testing.T, sent S, want R) {
	for _, scan := range [][]byte{[]byte("pdf"), nil} {
		t.Run(fmt.Sprintf("%T for %T with %d bytes", sent, want, len(scan)), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				line := pricedLine[S]{"12.50", sent, scan, 0.5}
				node := mpregtest.NewCluster(t, 1).Node(0)
				received := registerTakers[S, R](node.Server(), line)
				for _, c := range []codec.Codec{codec.CBOR{}, mpregproto.Binary{}} {
					client := node.Client(mpreg.WithCodec(c))
					for route, build := range numberRoutes {
						*received = pricedLine[R]{}
						err := sendLine(t, client, build, line)
						if want := (pricedLine[R]{"12.50", want, scan, 0.5}); err != nil || !reflect.DeepEqual(*received, want) {
							t.Errorf("%s in %s: got %v and error %v, want %v", route, c.Name(), *received, err, want)
						}
					}
				}
			})
		})
	}
}

func sendLine(t *testing.T, client *mpreg.Client, build func(*mpreg.Request, any) *mpreg.Command, line any) error {
	r := mpreg.NewRequest()
	build(r, line)
	_, err := client.Do(t.Context(), r)
	return err
}

// registerTakers adds the functions of numberRoutes, and returns the variable in which they store the line.
func registerTakers[S, R any](s *mpreg.Server, line pricedLine[S]) *pricedLine[R] {
	received := new(pricedLine[R])
	first := line
	first.Price = "1.25" // which CBOR keeps
	s.MustRegister("lines", func() iter.Seq2[pricedLine[S], error] {
		return func(yield func(pricedLine[S], error) bool) { _ = yield(first, nil) && yield(line, nil) }
	})
	s.MustRegister("take", mpreg.Func(func(x pricedLine[R]) { *received = x }, mpreg.Params("x")))
	s.MustRegister("take_last", func(lines []pricedLine[R]) { *received = lines[len(lines)-1] })
	s.MustRegister("same", func(x mpreg.Value) mpreg.Value { return x })
	s.MustRegister("fail", func() error { return mpreg.NotFound })
	return received
}

func TestTextBesideAPriceIsNoNumber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := mpregtest.NewCluster(t, 1).Node(0)
		node.Server().MustRegister("take", func(pricedLine[[]int]) {})
		client := node.Client(mpreg.WithCodec(codec.CBOR{}))
		for _, quantity := range []any{[]string{"3"}, []json.Number{"3.5"}, []json.Number{"1e999"}} {
			err := sendLine(t, client, numberRoutes["literal"], pricedLine[any]{"12.50", quantity, []byte("pdf"), 0.5})
			if !errors.Is(err, mpreg.InvalidArgument) {
				t.Errorf("%#v: got error %v, want invalid_argument", quantity, err)
			}
		}
	})
}

// taggedFraction is 12.50 as other libraries write it, with the shortest head for the tag.
type taggedFraction struct{}

func (taggedFraction) MarshalCBOR() ([]byte, error) {
	return []byte{0xc4, 0x82, 0x21, 0x19, 4, 0xe2}, nil
}

func TestNumberBesideATagIsANumber(t *testing.T) {
	v, err := wire.Verbatim(codec.CBOR{}, struct {
		Count json.Number
		Tax   taggedFraction
	}{Count: "3"})
	testkit.Must(t, err)
	var asText struct {
		Count string
		Tax   float64
	}
	var asNumber struct{ Count, Tax float64 }
	testkit.Must(t, v.Decode(&asNumber))
	if asNumber.Count != 3 || asNumber.Tax != 12.5 {
		t.Errorf("got %v, want 3 and 12.5", asNumber)
	}
	if err := v.Decode(&asText); err == nil {
		t.Errorf("a string got %q, want an error as in JSON", asText.Count)
	}
}
