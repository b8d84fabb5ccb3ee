package clienttest_test

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// eachPythonSocket runs test with two websocket implementations that frame messages differently: the
// websockets package, and a minimal one that needs only the standard library.
func eachPythonSocket(t *testing.T, test func(t *testing.T, python testkit.Interpreter)) {
	t.Helper()
	t.Run("websockets", func(t *testing.T) { test(t, testkit.Python(t).With("MPREG_SOCKET=websockets")) })
	t.Run("standard library", func(t *testing.T) { test(t, testkit.BarePython(t).With("MPREG_SOCKET=stdlib")) })
}

type trainOptions struct {
	LR     float64 `json:"lr"`
	Epochs int     `json:"epochs"`
}

func registerProtocolFunctions(s *mpreg.Server) error {
	train := func(data string, o trainOptions) map[string]any {
		return map[string]any{"data": data, "lr": o.LR, "epochs": o.Epochs}
	}
	block := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	header := func(ctx context.Context, key string) string { return mpreg.InfoFromContext(ctx).Headers[key] }
	count := func(n int) iter.Seq2[int, error] {
		return func(yield func(int, error) bool) {
			for i := range n {
				if !yield(i, nil) {
					return
				}
			}
		}
	}
	return errors.Join(
		s.Register("add", func(a, b int) int { return a + b }),
		s.Register("train", train),
		s.Register("boom", func(any) error { return errors.New("boom") }),
		s.Register("block", block),
		s.Register("header", header),
		s.Register("count", count),
		s.Register("where", func() string { return "gpu" }, "gpu"),
		s.Register("where", func() string { return "gpu v2" }, "gpu", "v2"))
}

// protocolChecks are the checks of caller.py, so that the test notices if one is
// missing.
var protocolChecks = strings.Fields(`a_call a_chain keywords nested_names dotted_names explicit_references locs numbers reports errors
	malformed_messages kinds_of_messages requests_overtake cancel timeout headers
	auth_where_none_is_asked_for a_stream events`)

func TestProtocolCaller(t *testing.T) {
	eachPythonSocket(t, func(t *testing.T, python testkit.Interpreter) {
		s := nodetest.Serve(t, mpreg.Config{Name: "python-test"})
		testkit.Must(t, registerProtocolFunctions(s))
		passed := strings.Fields(python.Run(t, "testdata/protocol/caller.py", s.URL()))
		if !slices.Equal(passed, protocolChecks) {
			t.Errorf("passed %q, want %q", passed, protocolChecks)
		}
	})
}
