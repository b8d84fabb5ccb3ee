package generated

import (
	"maps"
	"reflect"
	"sync"
)

// ConstantsMark is the keyword of a schema that has the [Form.Constants] of a parameter or of the results. An enum without marshal methods
// is sent as its number, so only these show that a release has renumbered it.
const ConstantsMark = "x-constants"

// ByName replaces the number of a constant that is sent by its marshal methods.
const ByName = "named"

// enums holds the declared constants: reflect.Type → map[string]string.
var enums sync.Map

// DeclareConstants records the constants of an integer type by name. The numbers are decimal text, which every reader of JSON
// keeps exact.
func DeclareConstants(t reflect.Type, numbers map[string]string) { enums.Store(t, numbers) }

// Constants returns the declared constants of all that is sent of the types, by full type names such as example.com/shop.Status.
func (f *Form) Constants(types ...reflect.Type) map[string]map[string]string {
	found := make(map[string]map[string]string)
	for _, t := range f.Types(types...) {
		stored, _ := enums.Load(t)
		numbers, ok := stored.(map[string]string)
		if ok && f.UsesMethods(t) {
			numbers = maps.Clone(numbers)
			for name, number := range numbers {
				if number != "0" { // which omitempty leaves out
					numbers[name] = ByName
				}
			}
		}
		if ok {
			found[t.PkgPath()+"."+t.Name()] = numbers
		}
	}
	return found
}
