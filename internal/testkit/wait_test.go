package testkit

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPassInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		Pass(time.Hour)
		if got := time.Since(start); got != time.Hour {
			t.Errorf("%v have passed, want an hour", got)
		}
	})
}

func TestPassOutsideBubble(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("Pass slept")
		}
	}()
	Pass(0)
}
