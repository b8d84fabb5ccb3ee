package changes_test

import (
	"reflect"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/changes"
	"github.com/mpreg/mpreg/internal/generated"
	"github.com/mpreg/mpreg/internal/outgoing"
	"github.com/mpreg/mpreg/internal/wire"
)

// Package exacttest tests changes with random types. These tests cover what it cannot produce.

var form = generated.NewForm([]string{"changes_test.masked"}, nil)

type masked string

func (masked) MarshalText() ([]byte, error) { return []byte("****"), nil }

type pair struct {
	A int `json:"a"`
	B int `json:"b"`
}

// A counter is sent by its methods.
type counter struct{ n byte }

func (c counter) MarshalBinary() ([]byte, error) { return []byte{c.n}, nil }

func (c *counter) UnmarshalBinary(data []byte) error {
	c.n = data[0]
	return nil
}

func planFor[T any]() *changes.Plan { return changes.PlanFor(reflect.TypeFor[T](), form) }

// arriving returns what a receiver gets of v.
func arriving[T any](t *testing.T, v T) (received T) {
	t.Helper()
	encoded, err := outgoing.Encode(codec.CBOR{}, new(generated.In).Of(form, reflect.ValueOf(&v).Elem()))
	if err == nil {
		err = wire.InForm(encoded, form).Decode(&received)
	}
	if err != nil {
		t.Fatal(err)
	}
	return received
}

// changesOf returns the paths that a watch reports after edit.
func changesOf[T any](t *testing.T, v T, edit func(T)) []changes.Path {
	t.Helper()
	watch := planFor[T]().Watch(reflect.ValueOf(&v).Elem())
	defer watch.Stop()
	edit(v)
	return watch.AppendChanges(nil, "1")
}

// call gives v the changes that method makes to a copy of it.
func call[T any](t *testing.T, v *T, method func(*T)) {
	t.Helper()
	received := arriving(t, v)
	for _, rest := range changes.Steps(changesOf(t, received, method)) {
		if err := planFor[*T]().Apply(reflect.ValueOf(v), reflect.ValueOf(arriving(t, received)), rest); err != nil {
			t.Fatal(err)
		}
	}
}
