package mirror_test

import (
	"image"
	"reflect"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/mirror"
	"github.com/mpreg/mpreg/internal/testkit"
)

// TestStandardStructOfAnotherGoVersion has a mirror from a version of Go whose image.Point has a field Z, and lacks X.
func TestStandardStructOfAnotherGoVersion(t *testing.T) {
	type point struct {
		_ struct{} `mirrors:"image.Point" mpreg:"standard"`
		Y int      `json:"Y"`
		Z int      `json:"Z"`
	}
	plan, err := mirror.PlanFor(reflect.TypeFor[image.Point](), reflect.TypeFor[point]())
	testkit.Must(t, err)
	var m point
	if err := plan.ToMirror(reflect.ValueOf(&m).Elem(), reflect.ValueOf(image.Pt(0, 2))); err != nil || m != (point{Y: 2}) {
		t.Errorf("got the mirror %+v, %v, want Y = 2", m, err)
	}
	if err := plan.ToMirror(reflect.ValueOf(&m).Elem(), reflect.ValueOf(image.Pt(1, 2))); err == nil || !strings.Contains(err.Error(), "go generate") {
		t.Errorf("got %v for a value in a field that the mirror lacks, want an error that names go generate", err)
	}
	var got image.Point
	if err := plan.FromMirror(reflect.ValueOf(&got).Elem(), reflect.ValueOf(point{Y: 2, Z: 3})); err != nil || got != image.Pt(0, 2) {
		t.Errorf("got the original %v, %v, want (0,2)", got, err)
	}
}
