package clienttest_test

import (
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestPythonUnits runs the Python SDK's unit tests with the oldest supported packages and with current ones.
func TestPythonUnits(t *testing.T) {
	t.Parallel()
	modules := []string{"cbor2", "numpy", "pydantic"}
	for _, python := range []testkit.Interpreter{testkit.Python(t, modules...), testkit.CurrentPython(t, modules...)} {
		t.Run(python.Name, func(t *testing.T) {
			t.Parallel()
			python.Run(t, "-m", "unittest", "discover", "-s", testkit.Root("clients", "python", "tests"))
		})
	}
}
