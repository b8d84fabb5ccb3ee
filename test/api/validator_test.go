package mpreg_test

import (
	"errors"
	"fmt"
	"iter"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-playground/validator/v10"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

func TestValidateOption(t *testing.T) {
	type product struct {
		SKU string `json:"sku" validate:"required,sku"`
	}
	v := validator.New()
	testkit.Must(t, v.RegisterValidation("sku", func(f validator.FieldLevel) bool { return strings.HasPrefix(f.Field().String(), "S") }))
	c := mpregtest.NewCluster(t, 1)
	ctx, s, client := t.Context(), c.Node(0).Server(), c.Client()
	create := func(int, time.Time, mpreg.Value, map[string][]*product, product) {}
	s.MustRegister("create", mpreg.Func(create, mpreg.Validate(v.Struct)))
	s.MustRegister("unchecked", mpreg.Func(create, mpreg.Validate(nil)))
	s.MustRegister("import", mpreg.Func(func(in iter.Seq2[product, error]) (n int) {
		for range in {
			n++
		}
		return n
	}, mpreg.Validate(v.Struct)))
	wantErrorText(t, s.Register("tags", create), "sku")

	good, bad := product{"S1"}, product{"x"}
	for _, row := range []struct {
		nested []*product
		last   any
		want   string
	}{
		{[]*product{&good}, good, ""},
		{[]*product{nil, &good}, good, "element [0]: null is validated as an empty value"},
		{nil, bad, "invalid args[4]: Key: 'product.SKU'"},
		{nil, mpreg.Kwargs{"sku": "x"}, "invalid keyword arguments: Key: 'product.SKU'"},
		{[]*product{&good, &bad}, good, "invalid args[3]: element [a]: element [1]: "},
	} {
		args := []any{1, time.Now(), 2, map[string]any{"a": row.nested}, row.last}
		_, err := client.Call(ctx, "unchecked", args...)
		testkit.Must(t, err)
		if _, err = client.Call(ctx, "create", args...); row.want == "" {
			testkit.Must(t, err)
		} else if e := nodetest.AsError(t, err); e.Code != mpreg.InvalidArgument || e.Executed != mpreg.ExecutedNo || !strings.Contains(e.Message, row.want) {
			t.Errorf("got %v, want %q", err, row.want)
		}
	}
	_, err := client.Call(ctx, "import", slices.Values([]product{good, bad}))
	wantErrorText(t, err, "invalid item 1 of args[0]")
	for name, want := range map[string]bool{"create": true, "unchecked": false} {
		if schema := string(s.Describe(name)[0].Keywords); strings.Contains(schema, "required") != want {
			t.Errorf("%s has the keywords %s", name, schema)
		}
	}
}

func TestValidatorSeesNull(t *testing.T) {
	type options struct{ Limit int }
	s := nodetest.Serve(t, mpreg.Config{})
	isNil, reject := func(o *options) bool { return o == nil }, mpreg.Validate(func(any) error { return errors.New("rejected") })
	s.MustRegister("lenient", mpreg.Func(isNil, mpreg.Validate(validator.New().Struct)))
	s.MustRegister("strict", mpreg.Func(isNil, reject))
	s.MustRegister("items", mpreg.Func(func(in iter.Seq2[*options, error]) {
		for range in {
			continue
		}
	}, reject))
	if got, err := mpreg.Call[bool](t.Context(), s.Client(), "lenient", nil); !got || err != nil {
		t.Errorf("got %v, %v, want a nil argument", got, err)
	}
	for fn, arg := range map[string]any{"strict": nil, "items": slices.Values([]*options{nil})} {
		_, err := s.Client().Call(t.Context(), fn, arg)
		wantErrorText(t, err, "null is validated as an empty value: rejected")
	}
}

func TestValidatorSeesTheDeclaredType(t *testing.T) {
	type point struct{ X int }
	c := mpregtest.NewCluster(t, 1)
	var seen []string
	c.Node(0).Server().MustRegister("f", mpreg.Func(func(point, *point, ...point) []string { return seen }, mpreg.Validate(func(x any) error {
		seen = append(seen, fmt.Sprint(x))
		return nil
	})))
	got, err := mpreg.Call[[]string](t.Context(), c.Client(), "f", point{1}, point{2}, point{3})
	if err != nil || !slices.Equal(got, []string{"{1}", "&{2}", "{3}"}) {
		t.Errorf("got %q, %v", got, err)
	}
}

// registerTagged registers a function whose parameter holds a field of the type of x with the given tag.
func registerTagged(x any, tag string, wrap func(reflect.Type) reflect.Type) error {
	param := wrap(reflect.StructOf([]reflect.StructField{
		{Name: "A", Type: reflect.TypeFor[int]()}, {Name: "B", Type: reflect.TypeFor[*int]()},
		{Name: "F", Type: reflect.TypeOf(x).Elem(), Tag: reflect.StructTag(`validate:"` + tag + `"`)},
	}))
	fn := reflect.MakeFunc(reflect.FuncOf([]reflect.Type{param}, nil, false), func([]reflect.Value) []reflect.Value { return nil })
	return new(mpreg.Registry).Register("f", fn.Interface())
}

func TestRegisterChecksEveryRule(t *testing.T) {
	wrappers := []func(reflect.Type) reflect.Type{
		func(t reflect.Type) reflect.Type { return t },
		func(t reflect.Type) reflect.Type {
			return reflect.SliceOf(reflect.StructOf([]reflect.StructField{{Name: "In", Type: reflect.MapOf(reflect.TypeFor[string](), reflect.PointerTo(t))}}))
		},
	}
	for _, row := range []struct {
		field     any
		good, bad string
	}{
		{new(int), "omitempty,max=10", "omitempty,max=ten"},
		{new(int), "required,max=10", "required,max=ten"},
		{new(int), "eq=0|max=10", "eq=0|max=ten"},
		{new(*int), "omitnil,min=1", "omitnil,min=1.5"},
		{new(**string), "len=2", "len="},
		{new(float64), "omitempty,gt=0", "omitempty,oneof=1 2"},
		{new(bool), "omitempty,eq=true", "omitempty,max=1"},
		{new(time.Duration), "omitempty,max=1h", "omitempty,max=1day"},
		{new(time.Time), "omitempty,gt", "omitempty,len=1"},
		{new(string), "omitempty,email,iscolor", "omitempty,dive"},
		{new([]int), "min=1,dive,max=10", "min=1,dive,max=ten"},
		{new([][]*int), "dive,dive,required,max=10", "dive,dive,dive"},
		{new([][]int), "omitempty,dive,unique", "omitempty,unique"},
		{new(map[string]int), "dive,keys,max=3,endkeys,min=1", "dive,keys,max=x,endkeys,min=1"},
		{new(map[string]int), "dive,keys,email,endkeys", "dive,keys,max=3,endkeys,min=x"},
		{new(int), "required_if=A 1 B 2", "required_if=A 1 B two"},
		{new(int), "omitempty,gtfield=A", "omitempty,gtfield=a"},
		{new(any), "omitempty,max=1.5", "omitempty,max=ten"},
		{new(any), "omitempty,dive,dive,oneof=a b", "omitempty,dive,max=ten"},
		{new([]any), "dive,email", "dive,max=ten"},
	} {
		for _, wrap := range wrappers {
			if err := registerTagged(row.field, row.good, wrap); err != nil {
				t.Error(err)
			}
			wantErrorText(t, registerTagged(row.field, row.bad, wrap), fmt.Sprintf("invalid validate tag %q", row.bad))
		}
	}
}

// evenNumber has a method for the rule validateFn.
type evenNumber int

func (n evenNumber) Validate() bool {
	if n == 0 {
		panic("Register has called the method on a sample")
	}
	return n%2 == 0
}

func TestValidateFn(t *testing.T) {
	c := mpregtest.NewCluster(t, 1)
	c.Node(0).Server().MustRegister("f", func(struct {
		N evenNumber `validate:"omitempty,validateFn"`
	}) {
	})
	if _, err := c.Client().Call(t.Context(), "f", mpreg.Kwargs{"N": 2}); err != nil {
		t.Error(err)
	}
	if _, err := c.Client().Call(t.Context(), "f", mpreg.Kwargs{"N": 3}); !errors.Is(err, mpreg.InvalidArgument) {
		t.Errorf("got %v, want InvalidArgument", err)
	}
}

func TestValueThatDoesNotFitItsRule(t *testing.T) {
	c := mpregtest.NewCluster(t, 1)
	c.Node(0).Server().MustRegister("f", func(struct {
		X any `validate:"max=3"`
	}) {
	})
	if _, err := c.Client().Call(t.Context(), "f", mpreg.Kwargs{"X": true}); !errors.Is(err, mpreg.InvalidArgument) {
		t.Errorf("got %v, want InvalidArgument", err)
	}
}
