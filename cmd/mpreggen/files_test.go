package main

import (
	"go/build/constraint"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestUsage(t *testing.T) {
	wantParts(t, execute(t, 0, "-h"), "Usage: mpreggen", "-exact")
	wantParts(t, execute(t, exitUsage, "-nonsense Billing"), "-nonsense", "Usage: mpreggen")
	wantParts(t, execute(t, exitUsage, ""), "at least one interface", "Usage: mpreggen")
}

// Otherwise "go generate" would succeed, and leave stale code.
func TestOutputThatCannotBeWrittenIsAnError(t *testing.T) {
	t.Chdir(t.TempDir())
	testkit.Must(t, os.WriteFile("file", nil, 0o600))
	testkit.Must(t, os.Mkdir("billing"+outputSuffix, 0o700))
	for _, name := range []string{"billing" + outputSuffix, filepath.Join("file", "billing"+outputSuffix)} {
		if write(map[string][]byte{name: []byte("package shop")}) == nil {
			t.Errorf("writing %s succeeded", name)
		}
	}
	wantParts(t, execute(t, exitFailure, "Billing"), "billing"+outputSuffix)
}

func TestUnusablePackages(t *testing.T) {
	testkit.Slow(t)
	enterModule(t, map[string]string{
		"syntax/a.go":  "package shop\ntype Billing interface{ Charge( }",
		"program/a.go": "package main",
		"library/a.go": "package shop",
	})
	root, err := os.Getwd()
	testkit.Must(t, err)
	for _, c := range [][3]string{
		{"syntax", "Billing", "expected"},
		{"program", "-dir ../remote Billing", "no other package can import package main"},
		{"library", "-dir ../1st Billing", "cannot name a package"},
		{".", "Billing", "found no Go package"},
	} {
		t.Chdir(filepath.Join(root, c[0]))
		wantParts(t, execute(t, exitFailure, c[1]), c[2])
	}
}

func TestExistingDestinationKeepsItsNames(t *testing.T) {
	testkit.Slow(t)
	enterModule(t, map[string]string{
		"shop.go":       billingSource,
		"old_mpreg.go":  "package shop\n<<<<<<< HEAD", // the output for another interface need not parse
		"api/client.go": "package remote\nvar BillingCharge int",
	})
	execute(t, 0, "-dir api Billing")
	wantParts(t, readFile(t, "api/billing"+outputSuffix), "package remote", "const BillingChargeDef ")
}

func TestInterfaceOfPackageMain(t *testing.T) {
	testkit.Slow(t)
	enterModule(t, map[string]string{"main.go": strings.Replace(billingSource, "package shop", "package main", 1)})
	execute(t, 0, "Billing")
	wantParts(t, readFile(t, "billing"+outputSuffix), "package main", `= "Billing.Charge"`)
}

func TestRequiredTags(t *testing.T) {
	for line, want := range map[string]bool{"linux": true, "linux && a": true, "a && b && linux": true, "a && b": false, "linux || a": false} {
		expr, err := constraint.Parse("//go:build " + line)
		testkit.Must(t, err)
		if got := requires(expr, "linux"); got != want {
			t.Errorf("%q requires linux: got %t, want %t", line, got, want)
		}
	}
}

// A declaration in an excluded file counts as the interface on another system, and lifts the constraint of the output.
func TestOnlySourceCountsAsExcluded(t *testing.T) {
	src := source{&packages.Package{IgnoredFiles: []string{"a.s", "a_test.go", "a" + outputSuffix, "a_plan9.go"}}}
	if got, want := src.excludedFiles(), []string{"a_plan9.go"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := src.excludedFileWith("Billing"); got != "" {
		t.Errorf("got %s, which cannot be read", got)
	}
}
