package supervisor_test

import (
	"os"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	if dir := os.Getenv(workerDir); dir != "" {
		runWorker(dir)
		return
	}
	goleak.VerifyTestMain(m)
}
