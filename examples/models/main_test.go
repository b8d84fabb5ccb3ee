package main

import (
	"bytes"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// Each loc has its own model, which classifies nearly all held-out rows
// correctly.
func TestRun(t *testing.T) {
	if testing.Short() {
		t.Skip("-short leaves out tests that need Python")
	}
	if checkModules(t.Context(), "sklearn", "websockets") != nil {
		if os.Getenv("MPREG_TEST_MODELS") == "require" {
			t.Fatal("MPREG_TEST_MODELS=require, but /usr/bin/python3 has no scikit-learn")
		}
		t.Skip("scikit-learn is not installed")
	}
	err := checkModules(t.Context(), "json", "absent_a", "absent_b")
	if err == nil || !strings.Contains(err.Error(), "lacks absent_a and absent_b;") {
		t.Errorf("checkModules = %v, want the missing modules", err)
	}
	var out bytes.Buffer
	if err := run(t.Context(), &out); err != nil {
		t.Fatal(err)
	}
	if want := regexp.MustCompile(`^digits: 4[34]\d of 450 correct, \d+ calls/s\nwine:   4[345] of 45 correct, \d+ calls/s\n$`); !want.Match(out.Bytes()) {
		t.Errorf("got\n%s", &out)
	}
}
