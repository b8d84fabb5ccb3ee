package protoscan_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/protoscan"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestFallbackExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f protoscan.Fallbacks
		f.Add("save")
		testkit.Pass(4 * time.Minute)
		if !f.Has("save") || f.Has("load") {
			t.Errorf("after 4 minutes: got %v for save and %v for load, want true and false", f.Has("save"), f.Has("load"))
		}
		testkit.Pass(time.Minute)
		if f.Has("save") {
			t.Error("after 5 minutes, the call still falls back")
		}
	})
}
