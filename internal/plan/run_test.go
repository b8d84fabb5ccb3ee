package plan_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/plan"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

func raw(text string) codec.Value { return codec.Raw(codec.JSON{}, []byte(text)) }

func encode(t *testing.T, c codec.Codec, v any) codec.Value {
	t.Helper()
	e, err := codec.Encode(c, v)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// command returns a command whose arguments are JSON texts.
func command(name, function string, args ...string) wire.Command {
	c := wire.Command{Name: name, Function: function}
	for _, arg := range args {
		c.Args = append(c.Args, raw(arg))
	}
	return c
}

func with(c wire.Command, key, text string) wire.Command {
	if c.Kwargs = maps.Clone(c.Kwargs); c.Kwargs == nil {
		c.Kwargs = map[string]codec.Value{}
	}
	c.Kwargs[key] = raw(text)
	return c
}

// refer adds an explicit reference to c.
func refer(c wire.Command, pointer, to string, path ...string) wire.Command {
	c.Refs = slices.DeleteFunc(slices.Clone(c.Refs), func(r wire.Ref) bool { return r.Pointer == pointer })
	c.Refs = append(c.Refs, wire.Ref{Pointer: pointer, Command: to, Path: path})
	c.Refs.Sort()
	return c
}

// call runs a function of the tests: echo returns its argument, echos returns a
// list of its arguments, and kw returns its keyword arguments in order.
func call(function string, args []codec.Value, kwargs map[string]codec.Value) codec.Value {
	var items []string
	switch function {
	case "echo":
		return args[0]
	case "echos":
		for _, arg := range args {
			items = append(items, string(arg.Bytes()))
		}
		return raw("[" + strings.Join(items, ",") + "]")
	case "bait":
		return raw(`["b","c","b.0"]`)
	case "kw":
		for _, key := range slices.Sorted(maps.Keys(kwargs)) {
			items = append(items, fmt.Sprintf("%q:%s", key, kwargs[key].Bytes()))
		}
		return raw("{" + strings.Join(items, ",") + "}")
	}
	panic("no function " + function)
}

// run executes a request as an executor would, and returns the results.
func run(p *plan.Plan, cmds []wire.Command) (map[string]string, error) {
	results, count := make([]codec.Value, len(cmds)), 0
	g := startProgress(p)
	for ready := g.Ready(); len(ready) > 0; {
		i := ready[0]
		args, kwargs, _, err := p.ResolveCommand(i, func(j int) codec.Value { return results[j] })
		if err != nil {
			return nil, err
		}
		results[i] = call(cmds[i].Function, args, kwargs)
		count++
		ready = append(ready[1:], g.Done(i)...)
	}
	if count != len(cmds) {
		return nil, errors.New("some steps never became ready")
	}
	returned := map[string]string{}
	for _, i := range p.Results {
		returned[cmds[i].Name] = string(results[i].Bytes())
	}
	return returned, nil
}

// checkResults runs a request and compares its results.
func checkResults(t *testing.T, cmds []wire.Command, mode plan.Mode, wanted []string, want map[string]string) {
	t.Helper()
	p, err := plan.New(cmds, mode, wanted)
	if err != nil {
		t.Fatal(err)
	}
	got, err := run(p, cmds)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("results (-want +got):\n%s", diff)
	}
}

// checkRejected checks err's code and details, and that its message has each part.
func checkRejected(t *testing.T, err error, code rpcerr.Code, details map[string]any, parts ...string) {
	t.Helper()
	var e *rpcerr.Error
	if !errors.As(err, &e) {
		t.Fatalf("error is %v, not a *rpcerr.Error", err)
	}
	if e.Code != code {
		t.Errorf("code is %d, want %d: %s", e.Code, code, e.Message)
	}
	rejection := *e
	rejection.ExecutedOmitted = true // the engine decides it
	if diff := cmp.Diff(details, rejection.WireDetails(), cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("details (-want +got):\n%s", diff)
	}
	for _, part := range parts {
		if !strings.Contains(e.Message, part) {
			t.Errorf("message %q lacks %q", e.Message, part)
		}
	}
}

type details = map[string]any
