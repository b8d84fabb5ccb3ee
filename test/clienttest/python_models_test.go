package clienttest_test

import (
	"encoding/json"
	"errors"
	"iter"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestPythonModels checks that values cross between Go and pydantic intact, or that the call fails.
func TestPythonModels(t *testing.T) {
	t.Parallel()
	const amount = "1.123456789012345678"
	type transfer struct {
		Amount json.Number `json:"amount"`
	}
	type blob struct {
		Hex     []byte `json:"hex"`
		Encoded []byte `json:"encoded"`
	}
	var transfers iter.Seq2[transfer, error] = func(yield func(transfer, error) bool) { yield(transfer{amount}, nil) }

	python := testkit.CurrentPython(t, "pydantic", "cbor2")
	s := nodetest.Serve(t, mpreg.Config{})
	s.MustRegister("transfer", func() transfer { return transfer{amount} })
	s.MustRegister("transfers", func() iter.Seq2[transfer, error] { return transfers })
	worker := python.With("MPREG_URL="+s.URL()).Command(t.Context(), "testdata/python_models.py")
	worker.Stderr = t.Output()
	testkit.Must(t, worker.Start())
	t.Cleanup(func() { _ = worker.Wait() })

	for _, c := range []codec.Codec{codec.JSON{}, codec.CBOR{}} {
		client := s.Client().With(mpreg.UseCodec(c), mpreg.WaitForRoute(), mpreg.Timeout(2*time.Minute))
		t.Run(c.Name(), func(t *testing.T) {
			t.Parallel()
			wantResult(t, client, 180, "price", 200, 10)
			wantResult(t, client, []map[string]string{{"name": "ann"}}, "users")
			wantResult(t, client, []string{amount, amount, amount, amount}, "digits", transfer{amount}, transfers)
			wantResult(t, client, "19.90 float", "rate", json.Number("19.90"), json.Number("1.50"))
			for _, data := range []string{"abcd", "\xff\x00 sixteen bytes"} {
				wantResult(t, client, blob{[]byte(data), []byte(data)}, "same_blob", blob{[]byte(data), []byte(data)})
			}
			wantResult(t, client, 30.0, "hold", map[string]string{"ttl": "PT30S"})

			for name, args := range map[string][]any{"price": {200, 150}, "hold": {map[string]any{"ttl": 30 * time.Second}}} {
				_, err := client.Call(t.Context(), name, args...)
				if e, ok := errors.AsType[*mpreg.Error](err); !ok || e.Code != mpreg.InvalidArgument || e.Executed != mpreg.ExecutedNo {
					t.Errorf("%s%v: got %v, want a rejected argument", name, args, err)
				}
			}
		})
	}
}

func wantResult[T any](t *testing.T, client *mpreg.Client, want T, name string, args ...any) {
	t.Helper()
	got, err := mpreg.Call[T](t.Context(), client, name, args...)
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("%s: %v (-want +got):\n%s", name, err, diff)
	}
}
