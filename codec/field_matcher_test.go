package codec_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/codec"
)

// TestKeysOfOneField: if an object has several keys for a field, the same one counts in both
// codecs, whatever their order in JSON is.
func TestKeysOfOneField(t *testing.T) {
	type fields struct {
		Name  any
		Parts []struct{ A, B int }
		Count int `cbor:"in_cbor" json:"in_json"`
	}
	for _, row := range []struct{ object, want string }{ // want in braces, or an error
		{`{"Name":2,"name":1}`, `{2 [] 0}`},
		{`{"name":1,"Name":2}`, `{2 [] 0}`},
		{`{"NAME":1,"name":2}`, `{2 [] 0}`},
		{`{"name":2,"NAME":1,"nAme":3}`, `{2 [] 0}`},
		{`{"parts":[{"A":1,"B":1},{}],"Parts":[{"A":2}]}`, `{<nil> [{2 0}] 0}`},
		{`{"parts":"none","Parts":[]}`, `{<nil> [] 0}`},
		{`{"Parts":[],"parts":"none"}`, `{<nil> [] 0}`},
		{`{"parts":"none","PARTS":[]}`, `Parts is the string "none", and must be a list`},
		{`{"PARTS":[],"parts":"none"}`, `Parts is the string "none", and must be a list`},
		{`{"in_cbor":1,"in_json":2}`, `{<nil> [] 2}`},
		{`{"in_json":2,"in_cbor":1}`, `{<nil> [] 2}`},
	} {
		for _, way := range ways {
			sent := codec.Raw(codec.JSON{}, []byte(row.object))
			got, err := arrive(sent, reflect.TypeFor[fields](), way.first, way.then)
			if err != nil && strings.Contains(err.Error(), row.want) || err == nil && fmt.Sprint(got) == row.want {
				continue
			}
			t.Errorf("%s: %s became %v, %v; want %s", way.name, row.object, got, err, row.want)
		}
	}
}

// TestKeysOfManyFields: the rule holds for each field of a large struct.
func TestKeysOfManyFields(t *testing.T) {
	var fields []reflect.StructField
	var object []string
	for i := range 40 {
		name := fmt.Sprintf("F%d", i)
		fields = append(fields, reflect.StructField{Name: name, Type: reflect.TypeFor[int]()})
		object = append(object, fmt.Sprintf(`%q:%d,%q:-1`, name, i, strings.ToLower(name)))
	}
	sent := codec.Raw(codec.JSON{}, []byte("{"+strings.Join(object, ",")+"}"))
	for _, way := range ways {
		got, err := arrive(sent, reflect.StructOf(fields), way.first, way.then)
		if err != nil {
			t.Fatal(err)
		}
		for i := range fields {
			if got.Field(i).Int() != int64(i) {
				t.Errorf("%s: field %d is %v", way.name, i, got.Field(i))
			}
		}
	}
}
