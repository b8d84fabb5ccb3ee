package mpreg_test

import (
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"reflect"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/specimen"
	"github.com/mpreg/mpreg/mpregtest"
)

// An arrival is what a receiver with the sender's type gets, and what one without it gets.
type arrival struct{ typed, untyped any }

// A groupSender sends values as the fields of one struct.
type groupSender struct {
	t      *testing.T
	client *mpreg.Client
	codec  codec.Codec
}

func inBothCodecs(t *testing.T, test func(groupSender)) {
	for _, c := range []codec.Codec{codec.JSON{}, codec.CBOR{}} {
		t.Run(c.Name(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node := mpregtest.NewCluster(t, 1).Node(0)
				node.Server().MustRegister("fail", func() error { return mpreg.NotFound })
				node.Server().MustRegister("same", mpreg.Func(func(x mpreg.Value) mpreg.Value { return x }, mpreg.Params("x")))
				node.Server().MustRegister("each", func(items iter.Seq2[mpreg.Value, error]) iter.Seq2[mpreg.Value, error] { return items })
				test(groupSender{t, node.Client(mpreg.WithCodec(c)), c})
			})
		})
	}
}

// send returns the arrival of each value of the group.
func (s groupSender) send(route string, group ...specimen.Half) ([]arrival, error) {
	fields := []reflect.StructField{{Name: "Slot", Type: reflect.TypeFor[int]()}}
	for i, half := range group {
		fields = append(fields, reflect.StructField{Name: fmt.Sprint("F", i), Type: reflect.TypeOf(half.Value)})
	}
	sent, typed := reflect.New(reflect.StructOf(fields)).Elem(), reflect.New(reflect.StructOf(fields))
	for i, half := range group {
		sent.Field(1 + i).Set(reflect.ValueOf(half.Value))
	}
	v, err := pairRoutes[route](s.t.Context(), s.client, sent.Interface())
	var untyped map[string]any
	if err := errors.Join(err, v.Decode(typed.Interface()), v.Decode(&untyped)); err != nil {
		return nil, err
	}
	arrivals := make([]arrival, len(group))
	for i := range group {
		arrivals[i] = arrival{typed.Elem().Field(1 + i).Interface(), untyped[fields[1+i].Name]}
	}
	return arrivals, nil
}

// sendAlone returns those of the values that the codec carries, and their arrivals by name.
func (s groupSender) sendAlone(values []specimen.Half) (carried []specimen.Half, alone map[string]arrival) {
	alone = make(map[string]arrival)
	for _, half := range values {
		if got, err := s.send("argument", half); err == nil {
			carried, alone[half.Name] = append(carried, half), got[0]
		}
	}
	if len(carried) < len(values)/2 {
		s.t.Fatalf("only %d of %d values arrive alone", len(carried), len(values))
	}
	return carried, alone
}

// check sends the group along each route.
func (s groupSender) check(alone map[string]arrival, group ...specimen.Half) {
	for route := range pairRoutes {
		got, err := s.send(route, group...)
		if err != nil {
			s.t.Fatalf("%s and others as a %s: %v", group[0].Name, route, err)
		}
		for i, half := range group {
			if want := alone[half.Name]; !reflect.DeepEqual(got[i], want) {
				s.t.Errorf("%s beside %s as a %s: got %#v, want %#v", half.Name, group[(i+1)%len(group)].Name, route, got[i], want)
			}
		}
	}
}

func TestEachPairArrivesAsItsValuesDoAlone(t *testing.T) {
	inBothCodecs(t, func(s groupSender) {
		carried, alone := s.sendAlone(specimen.Handwritten())
		if want := len(specimen.Handwritten()); s.codec == (codec.CBOR{}) && len(carried) != want {
			s.t.Errorf("%d values arrive in CBOR, want all %d", len(carried), want)
		}
		for i, a := range carried {
			for _, b := range carried[:i] {
				s.check(alone, a, b)
			}
		}
	})
}

// There are millions of pairs of specimens. So they all travel in one struct, and then in random groups of all sizes.
func TestEachSpecimenArrivesAsItDoesAlone(t *testing.T) {
	testkit.Slow(t)
	inBothCodecs(t, func(s groupSender) {
		for seed := range *valueSeeds {
			values := specimen.Handwritten()
			for _, generated := range specimen.All(seed) {
				values = append(values, specimen.Half{Name: fmt.Sprint(generated, "/", seed), Value: generated.Value})
			}
			rest, alone := s.sendAlone(values)
			random := rand.New(rand.NewPCG(seed, 0))
			random.Shuffle(len(rest), reflect.Swapper(rest))
			s.check(alone, rest...)
			for len(rest) > 0 {
				n := min(2<<random.IntN(6), len(rest))
				s.check(alone, rest[:n]...)
				rest = rest[n:]
			}
		}
	})
}
