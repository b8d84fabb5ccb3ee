package main

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestWarningsOfLosses(t *testing.T) {
	testkit.Slow(t)
	source := strings.ReplaceAll(`package shop
		import ("context"; "sync"; "time"; "math/big")
		type C = context.Context
		type Account struct {
			Hash  string 'json:"-"'
			cache int
			Roles *[]string
			Key   map[string]Secret
		}
		type Secret string
		func (Secret) MarshalText() ([]byte, error) { return nil, nil }
		type Person struct{ ID int }
		type Team struct{ ID int }
		type Row struct{ Person; Team }
		type Public struct{ Token string 'json:"-"'; cache int }
		type Lossy interface {
			Get(C) (Account, error)
			Rows(C, Public) func(func([]Row, error) bool)
			Create(C, *Person) error
			CreateAll(C, ...*Person) (int, error)
		}
		type Plain struct {
			Person
			mu    sync.Mutex
			once  sync.Once
			done  func()
			local int 'mpreg:"-"'
			At    *time.Time
			Sum   *big.Int
			Next  *Plain
		}
		type Lossless interface {
			Find(C, *Plain) ([]Plain, error)
			Save(C, Plain, []Person, *int, *time.Time) error
		}
		`, "'", "`") + pairs("Public")
	enterModule(t, map[string]string{"shop.go": source})
	if messages := execute(t, 0, "Lossless"); messages != "" {
		t.Errorf("got needless warnings:\n%s", messages)
	}
	messages := execute(t, 0, "Lossy")
	var subjects []string
	for _, match := range regexp.MustCompile(`(?m)^.*shop\.go:\d+:\d+: warning: .*-exact.*//mpreggen:accept (\S+)$`).FindAllStringSubmatch(messages, -1) {
		subjects = append(subjects, match[1])
	}
	slices.Sort(subjects)
	want := []string{"Account.Hash", "Account.Roles", "Account.cache", "Lossy.Create", "Lossy.CreateAll", "Public.Token", "Row.ID", "Secret"}
	if !slices.Equal(subjects, want) {
		t.Errorf("got warnings about %q, want %q:\n%s", subjects, want, messages)
	}

	output := readFile(t, "lossy_mpreg.go")
	testkit.Must(t, os.WriteFile("accept.go", []byte("package shop\n//mpreggen:accept "+strings.Join(want[1:], " ")), 0o600))
	if messages := execute(t, 0, "Lossy"); strings.Count(messages, "\n") != 1 || !strings.Contains(messages, want[0]) {
		t.Errorf("want only the warning about %s, got:\n%s", want[0], messages)
	}
	if readFile(t, "lossy_mpreg.go") != output {
		t.Error("accepting losses has changed the output")
	}
}

func TestDefaultPrefixOfAnotherPackage(t *testing.T) {
	testkit.Slow(t)
	source := strings.Replace(billingSource, ", int", ", struct{ A, B int }", 1) // whose definition has several lines
	enterModule(t, map[string]string{"users/shop/s.go": source, "orders/shop/s.go": source})
	module, err := os.Getwd()
	testkit.Must(t, err)
	if link := filepath.Join(t.TempDir(), "link"); os.Symlink(module, link) == nil {
		t.Chdir(link)
	}
	t.Chdir(filepath.Join(os.Getenv("PWD"), "users", "shop"))
	for _, line := range []string{"-dir ../remote Billing", "-exact Billing"} { // one interface may have several outputs
		if messages := execute(t, 0, line); messages != "" {
			t.Errorf("%s: %s", line, messages)
		}
	}
	t.Chdir(filepath.Join(os.Getenv("PWD"), "..", "..", "orders", "shop"))
	wantParts(t, execute(t, exitFailure, "-exact Billing"), "users", "shop.Billing.*", "-prefix")
	wantParts(t, execute(t, 0, "Billing"), "warning: ", "-prefix")
	if messages := execute(t, 0, "-exact -prefix shop.Billing Billing"); messages != "" {
		t.Errorf("a prefix that the user has chosen: %s", messages)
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
		"e_service.go":                     declare("E"),
		"extra.go":                         "//go:build extra\n\n" + declare("Extra") + "type Item int",
		"uses.go":                          "package shop\nimport \"context\"\ntype Uses interface{ Put(context.Context, Item) error }",
		"only/extra.go":                    "//go:build extra\n\n" + declare("Extra"),
	})
	execute(t, 0, "A B C D E")
	for name, want := range map[string]string{"a": system, "b": "(!plan9 || cgo) && " + system + " && " + arch, "c": system, "d": "", "e": ""} {
		_, rest, _ := strings.Cut(readFile(t, name+outputSuffix), "//go:build ")
		if got, _, _ := strings.Cut(rest, "\n"); got != want {
			t.Errorf("%s has the constraint %q, want %q", name, got, want)
		}
	}
	wantParts(t, execute(t, exitFailure, "Extra"), "extra.go", "GOFLAGS=-tags=")
	wantParts(t, execute(t, exitFailure, "Uses"), "GOFLAGS=-tags=")
	t.Chdir("only")
	wantParts(t, execute(t, exitFailure, "Extra"), "GOFLAGS=-tags=")
	t.Setenv("GOFLAGS", "-tags=extra")
	execute(t, 0, "Extra")
}
