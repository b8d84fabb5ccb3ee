package worker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestStuckFunction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const age = time.Minute
		w := &Worker{canceled: make(map[string]canceledCall)}
		limited := &member{group: &group{name: "f"}}
		expect := func(when, want string) {
			t.Helper()
			if got := w.StuckFunction(age); got != want {
				t.Errorf("%s: got %q, want %q", when, got, want)
			}
		}

		w.canceled["unlimited"] = canceledCall{since: time.Now()}
		w.canceled["first"] = canceledCall{member: limited, limit: 2, since: time.Now()}
		testkit.Pass(10 * age)
		expect("with a free slot", "")

		w.canceled["second"] = canceledCall{member: limited, limit: 2, since: time.Now()}
		testkit.Pass(age - 1)
		expect("while the last call may still end", "")
		testkit.Pass(1)
		expect("with all slots held", "f")
	})
}
