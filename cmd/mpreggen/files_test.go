package main

import (
	"go/build/constraint"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestUsage(t *testing.T) {
	wantParts(t, execute(t, 0, "-h"), "Usage: mpreggen", "-exact")
	wantParts(t, execute(t, exitUsage, "-nonsense Billing"), "-nonsense", "Usage: mpreggen")
	wantParts(t, execute(t, exitUsage, ""), "name one interface", "Usage: mpreggen")
	wantParts(t, execute(t, exitUsage, "-prefix p Billing Orders"), "its own go:generate line")
	wantParts(t, execute(t, exitUsage, "Billing -prefix p"), "after the flags")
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
	execute(t, 0, "-prefix p -dir api Billing")
	wantParts(t, readFile(t, "api/billing"+outputSuffix), "package remote", "const BillingChargeDef ")
}

func TestInterfaceOfPackageMain(t *testing.T) {
	testkit.Slow(t)
	enterModule(t, map[string]string{"main.go": strings.Replace(billingSource, "package shop", "package main", 1)})
	wantParts(t, execute(t, exitFailure, "Billing"), "main.go:3:6: ", "as in -prefix Billing\n")
	execute(t, 0, "-prefix billing. Billing")
	wantParts(t, readFile(t, "billing"+outputSuffix), "package main", `= "billing.Charge"`)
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

func TestBuildConstraints(t *testing.T) {
	testkit.Slow(t)
	declare := func(name string) string { return strings.ReplaceAll(billingSource, "Billing", name) }
	system, arch := runtime.GOOS, runtime.GOARCH
	enterModule(t, map[string]string{
		"a_" + system + ".go":              declare("A"),
		"b_" + system + "_" + arch + ".go": "//go:build !plan9 || cgo\n\n" + declare("B"),
		"c_" + system + ".go":              "//go:build " + system + "\n\n" + declare("C"),
		"d_" + system + ".go":              declare("D"),
		"a_plan9.go":                       "package shop\nfunc f() { type A int }",
		"d_plan9.go":                       declare("D"),
		"e_service.go":                     strings.Replace(declare("E"), ", int", ", Stage", 1),
		"extra.go":                         "//go:build extra\n\n" + declare("Extra") + "type Item int",
		"lines.go":                         "package shop\n//mpreggen:readonly Extra\n//mpreggen:accept Item",
		"stages.go":                        "package shop\ntype Stage int\nconst (Packed Stage = iota; Sent)",
		"stages_extra.go":                  "//go:build !plan9\n\npackage shop\nconst Rare Stage = iota + 7",
		"uses.go":                          "package shop\nimport \"context\"\ntype Uses interface{ Put(context.Context, Item) error }",
		"only/extra.go":                    "//go:build extra\n\n" + declare("Extra"),
	})
	files, err := generate(map[string]string{"A": "a", "B": "b", "C": "c", "D": "d", "E": "e"}, ".", false)
	testkit.Must(t, err)
	output := func(name string) string {
		path, err := filepath.Abs(name + outputSuffix)
		testkit.Must(t, err)
		return string(files[path])
	}
	for name, want := range map[string]string{"a": system, "b": "(!plan9 || cgo) && " + system + " && " + arch, "c": system, "d": "", "e": ""} {
		_, rest, _ := strings.Cut(output(name), "//go:build ")
		if got, _, _ := strings.Cut(rest, "\n"); got != want {
			t.Errorf("%s has the constraint %q, want %q", name, got, want)
		}
	}
	if e := output("e"); !strings.Contains(e, "Packed") || strings.Contains(e, "Rare") {
		t.Errorf("want only the constants that all builds have:\n%s", e)
	}
	wantParts(t, execute(t, exitFailure, "-prefix p Extra"), "extra.go", "GOFLAGS=-tags=")
	wantParts(t, execute(t, exitFailure, "-prefix p Uses"), "GOFLAGS=-tags=")
	t.Chdir("only")
	wantParts(t, execute(t, exitFailure, "-prefix p Extra"), "GOFLAGS=-tags=")
	t.Setenv("GOFLAGS", "-tags=extra")
	execute(t, 0, "-prefix p Extra")
}
