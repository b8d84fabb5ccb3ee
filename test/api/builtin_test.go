package mpreg_test

import (
	"testing"

	"github.com/mpreg/mpreg"
)

// TestMustRegister: a registration that fails ends the start of a program.
func TestMustRegister(t *testing.T) {
	var r mpreg.Registry
	r.MustRegister("f", func() {})
	defer func() {
		if got, ok := recover().(error); !ok || got.Error() != `mpreg: registering "f": already registered without locs` {
			t.Errorf("got %v, want %s", got, `mpreg: registering "f": already registered without locs`)
		}
	}()
	r.MustRegister("f", func() {})
}
