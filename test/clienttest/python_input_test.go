package clienttest_test

import (
	"crypto/sha256"
	"encoding/hex"
	"io"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestPythonUploadsBytes sends bytes through a relay to a worker, which also passes them on to nested calls.
func TestPythonUploadsBytes(t *testing.T) {
	upload := func(t *testing.T, python testkit.Interpreter, host string) {
		t.Helper()
		nodes := nodetest.Trio(t, func(_ int, s *mpreg.Server) {
			s.MustRegister("go-digest", func(body io.Reader) (string, error) {
				checksum := sha256.New()
				_, err := io.Copy(checksum, body)
				return hex.EncodeToString(checksum.Sum(nil)), err
			})
		})
		if got := python.Run(t, "testdata/python_inputs.py", nodes[0].URL(), nodes[1].URL(), host); got != "True\nTrue\nTrue\nTrue\n" {
			t.Errorf("whether the checksums match:\n%s", got)
		}
	}
	t.Run("oldest", func(t *testing.T) { upload(t, testkit.Python(t), "plain") })
	t.Run("gevent", func(t *testing.T) { upload(t, testkit.CurrentPython(t, "gevent"), "gevent") })
}
