package clienttest_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// checkPythonCaller runs a scenario of python_caller.py with the oldest and the current packages.
func checkPythonCaller(t *testing.T, scenario, want string, env ...string) {
	t.Helper()
	for _, python := range []testkit.Interpreter{testkit.Python(t), testkit.CurrentPython(t)} {
		got := python.With(env...).Run(t, filepath.Join("testdata", "python_caller.py"), scenario)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("-want +got:\n%s", diff)
		}
	}
}

// TestPythonMutualTLS checks that the variables of a secured cluster suffice, and that a client with an
// explicit URL does not use them.
func TestPythonMutualTLS(t *testing.T) {
	ca := testkit.NewCA(t)
	cert, key := ca.Issue("node")
	tokens := filepath.Join(t.TempDir(), "cluster.token")
	testkit.Must(t, os.WriteFile(tokens, []byte("secret\n"), 0o600))
	s := nodetest.Serve(t, mpreg.Config{TLSCert: cert, TLSKey: key, TLSClientCA: ca.File, TokenFile: tokens})
	cert, key = ca.Issue("app")
	checkPythonCaller(t, "secured", "True\n1012 no\n", "MPREG_URL="+s.URL(), "MPREG_TOKEN_FILE="+tokens,
		"MPREG_TLS_CA="+ca.File, "MPREG_TLS_CERT="+cert, "MPREG_TLS_KEY="+key)
}

// TestPythonFanOut checks that a node accepts the command options of the blocking client.
func TestPythonFanOut(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	s.MustRegister("search", func(ctx context.Context) (string, error) {
		if shard := mpreg.InfoFromContext(ctx).Shard; shard != "shard=1" {
			return shard, nil
		}
		return "", errors.New("disk failed")
	}, "shard=0", "shard=1", "shard=2")
	s.MustRegister("length", func(text string) int { return len(text) })
	const want = "[7, 4, 7] ['shard=0', 'shard=1', 'shard=2'] ['shard=1'] ['disk failed']\n1012 no\n"
	checkPythonCaller(t, "fan_out", want, "MPREG_URL="+s.URL())
}

// TestPythonCanceledUpload checks that a node rejects the truncated message of a canceled upload, which the
// client counts as not executed, and keeps the connection.
func TestPythonCanceledUpload(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	var stored atomic.Int32
	s.MustRegister("store", func(mpreg.Value) int32 { return stored.Add(1) })
	checkPythonCaller(t, "canceled_upload", "kept\nkept\n", "MPREG_URL="+s.URL())
	if n := stored.Load(); n != 0 {
		t.Errorf("the function ran %d times", n)
	}
}
