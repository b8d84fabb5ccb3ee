package clienttest_test

import (
	"context"
	"flag"
	"strconv"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

var typeSeeds = flag.Int("types.seeds", 150, "the number of random annotations in TestPythonTypes")

// TestPythonTypes compares what Python functions and typed calls get with pydantic's own JSON round trip.
func TestPythonTypes(t *testing.T) {
	python := testkit.CurrentPython(t, "pydantic", "cbor2")
	testkit.NodeModules(t)
	s := nodetest.Serve(t, mpreg.Config{})
	s.MustRegister("through_go", func(ctx context.Context, from, to string, binary bool) (mpreg.Value, error) {
		client := mpreg.FromContext(ctx)
		if binary {
			client = client.With(mpreg.UseCodec(codec.CBOR{}))
		}
		value, err := mpreg.Call[any](ctx, client, from)
		if err != nil {
			return mpreg.Value{}, err
		}
		return client.Call(ctx, to, value)
	})
	relay := testkit.NodeJS(t).With("MPREG_URL="+s.URL()).Command(t.Context(), "testdata/through.mjs")
	relay.Stderr = t.Output()
	testkit.Must(t, relay.Start())
	t.Cleanup(func() { _ = relay.Wait() })
	if got := python.With("MPREG_URL="+s.URL()).Run(t, "testdata/python_types.py", strconv.Itoa(*typeSeeds)); got != "done\n" {
		t.Error(got)
	}
}

// TestPythonTypedCalls calls Go functions through declarations.
func TestPythonTypedCalls(t *testing.T) {
	type quote struct {
		Cents int      `json:"cents"`
		Notes []string `json:"notes"`
	}
	s := nodetest.Serve(t, mpreg.Config{})
	s.MustRegister("shop.Quote", func(count, price int) (quote, error) {
		if count < 0 {
			return quote{}, mpreg.InvalidArgument
		}
		return quote{Cents: count * price}, nil
	}, "shard=0", "shard=1")
	for _, python := range []testkit.Interpreter{testkit.Python(t), testkit.CurrentPython(t)} {
		python.RequireModules(t, "pydantic")
		python.With("MPREG_URL="+s.URL()).Run(t, "testdata/python_typed_calls.py")
	}
}

// TestPythonTypedCallsInMypy checks the types that mypy infers, and the mistakes that it finds.
func TestPythonTypedCallsInMypy(t *testing.T) {
	t.Parallel()
	python := testkit.CurrentPython(t, "mypy").With("MYPYPATH=" + testkit.Root("clients", "python"))
	python.Run(t, "-m", "mypy", "--strict", "--cache-dir", t.TempDir(), "testdata/python_mypy.py")
}
