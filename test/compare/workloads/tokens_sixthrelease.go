//go:build sixthrelease

package main

import (
	"testing"

	"github.com/mpreg/mpreg"
)

func withTokenFunc(t *testing.T, _ tokenFunc) mpreg.Option {
	t.Fatal("76f8c49 has no WithTokenFunc")
	return nil
}
