package main

import (
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestMain applies mpreg's own test checks. Another module cannot import them, so a copy of the example omits this file.
func TestMain(m *testing.M) { testkit.Main(m) }
