package supervisortest_test

import (
	"os"
	"testing"

	"go.uber.org/goleak"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestMain(m *testing.M) {
	if dir := os.Getenv(workerDir); dir != "" {
		runWorker(dir)
		return
	}
	testkit.OverlapWaits()
	goleak.VerifyTestMain(m)
}
