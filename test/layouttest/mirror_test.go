package layouttest_test

import (
	"go/types"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestMirrors checks what a conversion between a public type and its internal mirror does not:
// struct tags, the order of fields in positional literals, and the values of constants.
func TestMirrors(t *testing.T) {
	packages := library(t)
	for public, mirror := range map[string]string{
		"Config":           "config.Config",
		"DefaultPort":      "config.DefaultPort",
		"DefaultClusterID": "config.DefaultClusterID",
		"Code":             "rpcerr.Code",
		"Executed":         "rpcerr.Executed",
		"Error":            "rpcerr.Error",
		"Credentials":      "hook.Credentials",
		"Identity":         "hook.Identity",
		"Event":            "hook.Event",
		"EventKind":        "hook.EventKind",
		"Step":             "hook.Step",
		"StepKind":         "hook.StepKind",
		"Activity":         "observe.Activity",
		"Description":      "registry.Description",
		"FunctionInfo":     "registry.FunctionInfo",
		"Member":           "cluster.MemberInfo",
		"MemberCounts":     "cluster.MemberCounts",
		"MemberEvent":      "cluster.MemberEvent",
		"MemberEventKind":  "cluster.MemberEventKind",
		"MemberState":      "cluster.MemberState",
		"Provider":         "cluster.Provider",
		"Seed":             "cluster.Seed",
		"Placement":        "engine/balancer.Placement",
		"LinkCounts":       "session.LinkCounts",
	} {
		in, name, _ := strings.Cut(mirror, ".")
		internal := outline(t, packages[in], name)
		internal = slices.DeleteFunc(internal, func(line string) bool { return slices.Contains(internalOnly[public], line) })
		if diff := cmp.Diff(outline(t, packages["mpreg"], public), internal); diff != "" {
			t.Errorf("(-mpreg.%s +%s):\n%s", public, mirror, diff)
		}
	}
}

// internalOnly has the fields of mirrors that never leave the library, as [outline] lists them.
var internalOnly = map[string][]string{
	"Error":    {"executedomitted ", "privatecause "},              // only the encoders and the export read them
	"Activity": {`runoutcomes json:"-"`, `erroroutcomes json:"-"`}, // only the node's own monitor reads them
}

// outline lists the value of a constant, the fields and tags of a struct, or the constants of another type.
func outline(t *testing.T, p *pkg, name string) (lines []string) {
	t.Helper()
	scope := p.types.Scope()
	switch object := scope.Lookup(name).(type) {
	case *types.Const:
		lines = append(lines, object.Val().ExactString())
	case *types.TypeName:
		if s, ok := object.Type().Underlying().(*types.Struct); ok {
			for i := range s.NumFields() {
				lines = append(lines, strings.ToLower(s.Field(i).Name())+" "+s.Tag(i)) // Error.cause is exported only internally
			}
		}
		for _, other := range scope.Names() {
			if c, ok := scope.Lookup(other).(*types.Const); ok && c.Exported() && c.Type() == object.Type() {
				lines = append(lines, other+" = "+c.Val().ExactString())
			}
		}
	}
	if len(lines) == 0 {
		t.Fatalf("%s.%s is missing or empty", p.types.Name(), name)
	}
	return lines
}
