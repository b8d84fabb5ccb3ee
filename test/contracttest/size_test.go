package contracttest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestRelatedEntities saves the contract of 60 entities that refer to each other, with five functions for each.
func TestRelatedEntities(t *testing.T) {
	testkit.SkipIfShort(t, "building a program")
	const entities = 60
	var types, registrations strings.Builder
	for i := range entities {
		fmt.Fprintf(&types, "type E%d struct { ID int64; Name string `validate:\"required\"`; Note *string; Created, Updated time.Time; "+
			"Parent *E%d; Owner *E%d; Parts []*E%d; Links []E%d; ByName map[string]*E%d }\n",
			i, (i+1)%entities, (i+7)%entities, (i+13)%entities, (i+29)%entities, (i+41)%entities)
		fmt.Fprintf(&registrations, "provide[E%d](s, \"e%[1]d\")\n", i)
	}
	file := filepath.Join(t.TempDir(), "contract.json")
	program := compile(t, t.TempDir(), "entities_test.go", `package shop

import ("os"; "testing"; "time"; "github.com/mpreg/mpreg"; "github.com/mpreg/mpreg/mpregtest")

`+types.String()+`
func provide[E any](s *mpreg.Server, name string) {
	s.MustRegister(name+".Get", func(int64) *E { return nil })
	s.MustRegister(name+".List", func(offset, limit int) []*E { return nil })
	s.MustRegister(name+".Create", func(e *E) *E { return e })
	s.MustRegister(name+".Update", func(e *E) *E { return e })
	s.MustRegister(name+".Delete", func(int64) {})
}

func TestContract(t *testing.T) {
	mpregtest.CheckContract(t, os.Getenv("FILE"), func(s *mpreg.Server) error {
`+registrations.String()+`return nil })
}`)
	run(t, program, "TestContract", "FILE="+file)
	text, err := os.ReadFile(file)
	testkit.Must(t, err)
	t.Logf("the contract has %d bytes", len(text))
	if len(text) >= 1e6 {
		t.Error("want less than 1 MB")
	}
	testkit.Must(t, os.WriteFile(file, append(text, ' '), 0o600)) // or else it is not compared
	if out := run(t, program, "TestContract", "FILE="+file); !strings.Contains(out, "--- PASS") {
		t.Errorf("without a change:\n%s", out)
	}
}
