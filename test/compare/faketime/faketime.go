// Package faketime runs the main function of a program in a [testing/synctest] bubble.
package faketime

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
)

// PrintAndExit runs f in fake time, prints its result, and ends the process. It runs f as a test, because synctest needs one.
// The exit status is 1 if that test has failed.
//
// It does not wait for the goroutines that f leaves behind, such as the functions of a node that f has killed.
func PrintAndExit(f func(*testing.T) string) {
	for _, setting := range os.Environ() {
		if name, _, _ := strings.Cut(setting, "="); strings.HasPrefix(name, "MPREG_") {
			_ = os.Unsetenv(name) // the user's settings must not change an outcome
		}
	}
	out := os.Stdout
	os.Stdout = os.Stderr                     // keeps the output of package testing apart from the outcomes
	os.Args = []string{os.Args[0], "-test.v"} // prints a failure at once, because the test never ends
	test := func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			status := 0
			if _, err := out.WriteString(f(t)); err != nil || t.Failed() {
				status = 1
			}
			os.Exit(status) //nolint:revive // ending the process is this function's job
		})
	}
	testing.Main(func(_, _ string) (bool, error) { return true, nil }, []testing.InternalTest{{Name: "Program", F: test}}, nil, nil)
}
