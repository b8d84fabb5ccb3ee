//go:build !linux

package kubetest_test

import (
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestKubernetes keeps the package from seeming tested on other systems.
func TestKubernetes(t *testing.T) {
	testkit.SkipIfShort(t, "Kubernetes")
	testkit.Missing(t, "MPREG_TEST_KUBERNETES", "the namespaces of Linux")
}
