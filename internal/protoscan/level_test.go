package protoscan_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/protoscan"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

func TestLevelExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var levels protoscan.Levels
		levels.Set("f", protoscan.NoneBinary)
		if f, g := levels.Get("f"), levels.Get("g"); f != protoscan.NoneBinary || g != protoscan.AllBinary {
			t.Errorf("got the levels %d and %d, want the last and the first", f, g)
		}
		testkit.Pass(5 * time.Minute)
		if got := levels.Get("f"); got != protoscan.AllBinary {
			t.Errorf("after five minutes: got level %d, want the first", got)
		}
	})
}
