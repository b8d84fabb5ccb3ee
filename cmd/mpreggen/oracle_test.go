package main

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

var oracleSeed = flag.Uint64("oracle.seed", 1, "the seed of the types of TestExactCallsEqualDirectCalls")

// TestExactCallsEqualDirectCalls generates interfaces with random types. The generator must refuse exactly those with a part that
// cannot be sent. For the others, the tests in testdata/oracle compare calls through the cluster with direct calls.
func TestExactCallsEqualDirectCalls(t *testing.T) {
	testkit.Slow(t)
	const services = 40
	g := &typeGenerator{rand: rand.New(rand.NewPCG(*oracleSeed, 0))}
	var accepted, refused []string
	var declarations, suite strings.Builder
	for i := range services {
		name := fmt.Sprint("Service", i)
		a, b, result := g.newType(3), g.newStruct(3), g.newType(3)
		if i == 0 {
			result = randomType{text: "[]**Time"} // the inner pointer has the method IsZero, which must not omit it
		}
		fmt.Fprintf(&declarations, "type %s = service[%s, %s, %s]\n", name, a.text, b.text, result.text)
		if a.refused || b.refused || result.refused {
			refused = append(refused, name)
			continue
		}
		accepted = append(accepted, name)
		fmt.Fprintf(&suite, "newCase(%q, Register%[1]s, %[1]s(%[1]sClient{})),\n", name)
	}
	if len(refused) == 0 || len(accepted) < services/2 {
		t.Fatalf("%d types are to be accepted and %d refused, which tests too little", len(accepted), len(refused))
	}
	enterModule(t, map[string]string{
		"fixed.go":       readFile(t, "testdata/oracle/fixed.go"),
		"oracle_test.go": readFile(t, "testdata/oracle/oracle_test.go"),
		"values_test.go": readFile(t, "testdata/oracle/values_test.go"),
		"random.go":      "package oracle\n" + g.declarations.String() + declarations.String(),
		"cases_test.go":  "package oracle\nvar cases = []testCase{\n" + suite.String() + "}\n",
	})
	messages := execute(t, exitFailure, "-exact "+strings.Join(refused, " "))
	for _, name := range refused {
		wantParts(t, messages, name+".Do: ")
	}
	execute(t, 0, "-exact "+strings.Join(accepted, " "))
	cmd := exec.CommandContext(t.Context(), "go", "test", "-vet=off", ".")
	cmd.Env = append(os.Environ(), "GOWORK=off")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%.8000s", err, out)
	}
}

// A typeGenerator writes random types. They refer to those in testdata/oracle/fixed.go.
type typeGenerator struct {
	rand         *rand.Rand
	declarations strings.Builder
	names        int
}

type randomType struct {
	text    string
	refused bool
}

func (g *typeGenerator) oneOf(choices ...string) string { return choices[g.rand.IntN(len(choices))] }

func (g *typeGenerator) newName(prefix string) string {
	g.names++
	return fmt.Sprint(prefix, g.names)
}

func (g *typeGenerator) newType(depth int) randomType {
	if g.rand.IntN(60) == 0 {
		return randomType{g.oneOf("func()", "chan int", "[]error", "complex128", "map[float64]int", "Opaque"), true}
	}
	choice := g.rand.IntN(10)
	if depth == 0 || choice < 3 {
		return randomType{text: g.oneOf("bool", "int", "int8", "uint64", "float32", "float64", "string", "[]byte", "any", "map[string]any",
			"Time", "Duration", "BigInt", "URL", "RawMessage", "Number", "Addr", "Secret", "SecretBytes", "Level", "ID", "Tree", "Box[Secret]")}
	}
	if choice < 5 {
		return g.newStruct(depth - 1)
	}
	t := g.newType(depth - 1)
	t.text = g.oneOf("*", "*", "[]", "[]", "[2]", "map[string]", "map[int]", "map[ID]", "map[Secret]") + t.text
	if choice == 9 {
		name := g.newName("Named")
		fmt.Fprintf(&g.declarations, "type %s %s\n", name, t.text)
		t.text = name
	}
	return t
}

func (g *typeGenerator) newStruct(depth int) randomType {
	return g.declareStruct(g.newName("Struct"), depth)
}

func (g *typeGenerator) declareStruct(name string, depth int) randomType {
	t := randomType{text: name}
	var fields strings.Builder
	for i := range 1 + g.rand.IntN(4) {
		var f randomType
		switch choice := g.rand.IntN(16); {
		case choice == 0:
			f.text = fmt.Sprintf("F%d *%s", i, name)
		case choice == 1:
			f.text = fmt.Sprintf("lock%d Mutex", i)
		case choice == 2 && depth > 0:
			f = g.declareStruct(g.newName(g.oneOf("Embedded", "embedded")), depth-1)
		case choice == 3 && depth > 0:
			f = g.newStruct(depth - 1)
			f.text = "*" + f.text
		default:
			f = g.newType(depth)
			f.text = fmt.Sprintf("F%d %s", i, f.text)
		}
		t.refused = t.refused || f.refused
		tag := g.oneOf(``, ``, `json:"-"`, `json:"-,"`, `json:",omitempty"`, `json:",omitzero"`, `json:"F0"`, `json:"f1"`, `json:",string"`, `cbor:"-"`)
		fmt.Fprintf(&fields, "%s `%s`\n", f.text, tag)
	}
	fmt.Fprintf(&g.declarations, "type %s struct {\n%s}\n", name, &fields)
	if g.rand.IntN(4) == 0 {
		fmt.Fprintf(&g.declarations, "func (*%s) MarshalJSON() ([]byte, error) { return mask, nil }\n", name)
	}
	return t
}
