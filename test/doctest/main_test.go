package doctest_test

import (
	"os"
	"testing"

	"go.uber.org/goleak"

	"github.com/mpreg/mpreg/internal/testkit"
)

// binaryDir holds the programs that build compiles.
var binaryDir string

func TestMain(m *testing.M) {
	var err error
	binaryDir, err = os.MkdirTemp("", "doctest-")
	if err != nil {
		panic(err)
	}
	testkit.Main(m, goleak.Cleanup(func(status int) {
		_ = os.RemoveAll(binaryDir)
		os.Exit(status)
	}))
}
