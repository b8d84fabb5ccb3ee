package access

import (
	"strings"
	"testing"
	"testing/synctest"
)

func TestBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // time stands still
		g := &guard{}
		for _, test := range []struct {
			rate        float64
			burst, want int
		}{{10, 2, 2}, {10, 0, 10}, {10, 30, 30}, {0.5, 0, 1}} {
			c, admitted := &caller{Name: "a", Rate: test.rate, Burst: test.burst}, 0
			for g.withinRate(c) {
				admitted++
			}
			if admitted != test.want {
				t.Errorf("%+v: admitted %d calls at once", test, admitted)
			}
		}
	})
}

// TestSettingHints checks each error, and that the file loads after the suggested change.
func TestSettingHints(t *testing.T) {
	const entry = "[[caller]]\nname = 'a'\ncertificate = 'a'\n"
	for _, test := range []struct{ wrong, want, fixed string }{
		{`rate = "10/s"`, "line 4: rate must be a number of calls per second, such as 10", "rate = 10"},
		{"burst = 1.5", "line 4: burst must be a whole number of calls, such as 10", "burst = 10\nrate = 1"},
		{`call = "f"`, `line 4: call must be a list of function names, such as ["invoice.*"]`, `call = ["invoice.*"]`},
		{`node = "yes"`, "line 4: node must be true or false", "node = true"},
		{`calls = ["f"]`, `line 4: unknown setting caller.calls; did you mean "call"?`, `call = ["f"]`},
		{"password = 1", "line 4: unknown setting caller.password", ""},
	} {
		if _, err := read(file(t, entry+test.wrong)); err == nil || !strings.HasSuffix(err.Error(), test.want) {
			t.Errorf("%s: got %v, want %s", test.wrong, err, test.want)
		}
		if _, err := read(file(t, entry+test.fixed)); err != nil {
			t.Errorf("%s: %v", test.fixed, err)
		}
	}
}
