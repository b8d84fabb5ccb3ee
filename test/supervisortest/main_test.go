package supervisortest_test

import (
	"os"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestMain(m *testing.M) {
	if dir := os.Getenv(workerDir); dir != "" {
		runWorker(dir)
		return
	}
	testkit.OverlapWaits()
	testkit.Main(m)
}
