//go:build !sixthrelease

package main

import (
	"testing"

	"github.com/mpreg/mpreg"
)

func withTokenFunc(_ *testing.T, get tokenFunc) mpreg.Option { return mpreg.WithTokenFunc(get) }
