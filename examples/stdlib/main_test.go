package main

import (
	"errors"
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/testkit"
)

// asProgram names an environment variable that makes the test binary run main
// instead of the tests. Child processes inherit it.
const asProgram = "MPREG_TEST_STDLIB_AS_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		main()
		return
	}
	err := errors.Join(
		os.Setenv(asProgram, "1"),
		// Without this, the race detector delays each process's exit by a second.
		os.Setenv("GORACE", os.Getenv("GORACE")+" atexit_sleep_ms=0"))
	if err != nil {
		panic(err)
	}
	testkit.Main(m)
}

func TestParse(t *testing.T) {
	for _, test := range []struct {
		args string
		want options
	}{
		{"", options{limit: 10, nodes: 3, question: "deadline timeout"}},
		{"-n 5 verify certificate", options{limit: 5, nodes: 3, question: "verify certificate"}},
		{"-nodes 8 fold", options{limit: 10, nodes: 8, question: "fold"}},
		{
			"-node node-1 -peers= strings",
			options{limit: 10, nodes: 3, node: "node-1", packages: []string{"strings"}},
		},
		{
			"-node node-3 -peers ws://a,ws://b net os",
			options{limit: 10, nodes: 3, node: "node-3", peers: []string{"ws://a", "ws://b"}, packages: []string{"net", "os"}},
		},
	} {
		got, err := parse(strings.Fields(test.args))
		if diff := cmp.Diff(test.want, got, cmp.AllowUnexported(options{})); diff != "" || err != nil {
			t.Errorf("%q: error %v (-want +got):\n%s", test.args, err, diff)
		}
	}
	for _, test := range []struct{ args, want string }{
		{"-n many", `invalid value "many"`},
		{"-n 0", "invalid -n 0: must be at least 1"},
		{"-nodes 0", "invalid -nodes 0: must be between 1 and 8"},
		{"-nodes 9", "invalid -nodes 9: must be between 1 and 8"},
		{"-port 1", "flag provided but not defined: -port"},
	} {
		_, err := parse(strings.Fields(test.args))
		if err == nil || !strings.HasPrefix(err.Error(), test.want) || !strings.HasSuffix(err.Error(), "\n"+usage) {
			t.Errorf("%q: error %v, want %s and the usage", test.args, err, test.want)
		}
	}
	if _, err := parse([]string{"-h"}); !errors.Is(err, flag.ErrHelp) {
		t.Errorf("-h: error %v", err)
	}
}
