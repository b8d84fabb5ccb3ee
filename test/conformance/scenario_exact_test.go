package conformance_test

import (
	"context"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/exact"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/test/servicetest"
)

func exactCall(c *cell) {
	const join mpreg.Def[func(context.Context, *servicetest.LibraryMemberMirror) (servicetest.LibraryJoinOutput, error)] = "report"
	c.ownCluster(mpreg.Config{})
	testkit.Must(c, exact.Register(join, c.executingNode().Server, func(_ context.Context, m *servicetest.Member) error {
		m.Name = "has " + m.PasswordHash
		return nil
	}, nil))
	testkit.Must(c, join.Check(c.ctx, c.entry.Client().With(mpreg.WaitForRoute(), mpreg.Timeout(time.Minute))))

	member := map[string]any{"id": 7, "PasswordHash": "a hash"}
	joined := step("join", string(join), member)
	c.wantResult(c.do(graph(joined, step("name", "identity", ref{"join", "arg1", "name"}))), "has a hash")
	c.wantResult(c.do(graph(joined, step("paths", "identity", ref{"join", "changed"}))), [][]string{{"1", "*", "name"}})
}
