package main

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestChangedTypesDoNotCompile(t *testing.T) {
	const declarations = `type T struct{ N int 'json:"n"'; Inner []Page[int]; Stage Stage; mu sync.Mutex; Cache int 'mpreg:"-"' }
		type Page[E any] struct{ Items E; Last bool }
		type Stage int8
		func (Stage) MarshalText() ([]byte, error) { return nil, nil }`
	source := taking("T", declarations)
	generated := generateInMemory(t, true, source).source
	for _, c := range []struct {
		old, changed string
		stale        bool
	}{
		{"Last bool", "Last, First bool", true},
		{"; Last bool", "", true},
		{"Items E", "Elements E", true},
		{"N int", "N int64", true},
		{"Page[int]", "Page[string]", true},
		{"Stage int8", "Stage string", true},
		{`json:"n"`, `json:"n" db:"n"`, false},
		{"type Stage", "func (*T) Reset() {}\n// A comment.\ntype Stage", false},
	} {
		_, err := newMemoryLoader(t).check(shopPath, shopHeader+strings.Replace(source, c.old, c.changed, 1), generated)
		if c.stale != (err != nil) || c.stale && !strings.Contains(err.Error(), "runGoGenerate") {
			t.Errorf("after %q became %q: got %v, want an error that names runGoGenerate: %t", c.old, c.changed, err, c.stale)
		}
	}
}

// The output in another package cannot convert a struct with unexported fields, and the interface's own output is stale too.
func TestStaleOutputCanBeGeneratedAgain(t *testing.T) {
	testkit.Slow(t)
	source := strings.ReplaceAll(`package shop
		import ("context"; "sync")
		type Person struct{ ID int 'json:"id"' }
		type Team struct{ ID int 'json:"id"' }
		type Row struct{ Person 'json:"p"'; Team 'json:"t"'; mu sync.Mutex; Name string; Stage Stage }
		type Stage int
		const Packed, Done Stage = 1, 3
		//mpreggen:readonly Rows.Put
		type Rows interface{ Put(context.Context, *Row) error }`, "'", "`")
	enterModule(t, map[string]string{"shop.go": source, "extra.go": "//go:build !plan9\n\npackage shop\nconst Extra Stage = 2"})
	generateAll := func(lines ...string) {
		for _, line := range lines {
			if messages := execute(t, 0, "-exact -prefix rows "+line); messages != "" {
				t.Errorf("%s: got needless warnings:\n%s", line, messages)
			}
		}
	}
	generateAll("Rows", "-dir remote Rows")
	output := readFile(t, "remote/rows_mpreg.go")
	wantParts(t, output, `mpreg:"readonly"`, "shop.Packed")
	if strings.Contains(output, "Extra") {
		t.Errorf("the output refers to a constant that only some builds have:\n%s", output)
	}
	if out, err := exec.CommandContext(t.Context(), "go", "vet", "./...").CombinedOutput(); err != nil {
		t.Errorf("go vet: %v\n%s", err, out)
	}

	for _, fields := range []string{"Name string; Age int", "Title string; Age int"} {
		testkit.Must(t, os.WriteFile("shop.go", []byte(strings.Replace(source, "Name string", fields, 1)), 0o600))
		generateAll("Rows")
		out, _ := exec.CommandContext(t.Context(), "go", "build", "./...").CombinedOutput()
		if !regexp.MustCompile(`remote.rows_mpreg.go:.*runGoGenerate`).Match(out) {
			t.Errorf("with %s: got %q, want an error that names runGoGenerate", fields, out)
		}
		generateAll("-dir remote Rows")
	}
	testkit.Must(t, os.WriteFile("shop.go", []byte(strings.Replace(source, "Packed", "Sent", 1)), 0o600))
	generateAll("-dir remote Rows", "Rows")
	wantToCompile(t)
}
