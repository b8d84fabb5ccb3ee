package access_test

import (
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

func TestDescribeHidesNodes(t *testing.T) {
	behind := nodetest.NewServer(t, mpreg.Config{Name: "behind"}, mpreg.WithToken("node"))
	testkit.Must(t, behind.Register("f", func(int) {}))
	nodetest.Run(t, behind)
	options := guard(t, new(testkit.Journal),
		entry("node", "node", "node = true"),
		entry("app", "app", `call = ["f"]`),
		entry("ops", "ops", `call = ["f", "mpreg.peers"]`))
	s := nodetest.NewServer(t, mpreg.Config{Name: "gateway", Peers: []string{behind.URL()}}, append(options, mpreg.WithToken("node"))...)
	testkit.Must(t, s.Register("f", func(string) {}))
	nodetest.Run(t, s)
	nodetest.Acquainted(t, s, behind)
	for token, want := range map[string]int{"app": 0, "ops": 1} {
		client := nodetest.Connect(t, s.URL(), mpreg.WithToken(token))
		list, err := mpreg.Call[[]mpreg.Description](t.Context(), client, "mpreg.describe", "f")
		if err != nil || len(list) != 2 || len(list[0].Nodes) != want || len(list[1].Nodes) != want {
			t.Errorf("%s got %+v, %v; want 2 versions with %d nodes each", token, list, err, want)
		}
	}
}
