package tiny

import (
	"os"
	"os/exec"
	"testing"
	"time"
)

func TestMain(m *testing.M) {
	if os.Getenv("TINY_CHILD") != "" {
		os.Exit(ForSubprocess())
	}
	m.Run()
}

func TestFillsCache(*testing.T) { Cached() }

func TestValues(t *testing.T) {
	Count()
	if !Ready || Cached() != 7 || Clamp(5, 3) != 3 || Clamp(2, 3) != 2 {
		t.Fail()
	}
}

func TestBroken(t *testing.T) {
	ForBrokenTest()
	t.Fail()
}

func TestSubprocess(t *testing.T) {
	t.Setenv("TINY_CHILD", "1")
	if exec.Command(os.Args[0]).Run() == nil {
		t.Fail()
	}
}

func TestWait(*testing.T) {
	time.AfterFunc(time.Hour, func() {}) // or the runtime would report the deadlock
	Wait()
}
