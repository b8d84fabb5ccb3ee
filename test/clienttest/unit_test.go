package clienttest_test

import (
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestPythonUnits runs the Python SDK's unit tests with the oldest supported packages and with current ones.
func TestPythonUnits(t *testing.T) {
	t.Parallel()
	for _, python := range []testkit.Interpreter{testkit.Python(t), testkit.CurrentPython(t)} {
		t.Run(python.Name, func(t *testing.T) {
			t.Parallel()
			runIn(t, testkit.Root("clients", "python"), python, "-m", "unittest")
			// unittest skips the tests that need a missing package. These subtests report that.
			for _, module := range []string{"cbor2", "numpy", "pydantic"} {
				t.Run("with "+module, func(t *testing.T) { python.RequireModules(t, module) })
			}
		})
	}
}
