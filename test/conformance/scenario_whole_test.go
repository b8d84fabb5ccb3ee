package conformance_test

import (
	"strings"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// atResult returns a command that calls last-loc at the shard that a result names.
func atResult(from ref) command {
	return command{Name: "located", Fun: "last-loc", Refs: map[string][]string{"/at/shard": from}}
}

func locFromResult(c *cell) {
	row := func(v any) command { return step("row", "identity", map[string]any{"shard": v}) }
	located := atResult(ref{"row", "shard"})
	c.wantResult(c.do(graph(row("b"), located)), "shard=b")
	for _, missing := range []any{"z", "*", 7} {
		got := c.do(graph(row(missing), located))
		c.wantError(got, mpreg.Unavailable, no)
		c.wantDetails(got, details{"command": "located", "no_provider": true})
	}
	for _, invalid := range []any{nil, "", 1.5, []string{"a"}} {
		c.wantError(c.do(graph(row(invalid), located)), mpreg.InvalidArgument, no)
	}
}

func locOfEachElement(c *cell) {
	located := forEach(atResult(ref{"rows"}), "/at/shard")
	located.ItemPaths = map[string][]string{"/at/shard": {"shard"}}
	located.Optional = &optional{Fallback: encode("?")}
	got := c.do(graph(step("rows", "identity", []details{{"shard": "c"}, {"shard": "z"}, {"shard": "a"}}), located))
	c.wantResult(got, []string{"shard=c", "?", "shard=a"})
	c.wantLeftOut(got, "located 1 unavailable")
}

// registerRegions gives "report" one registration per region, on different nodes if there are two.
func (c *cell) registerRegions() {
	c.ownCluster(mpreg.Config{})
	testkit.Must(c, c.entry.Register("report", func() string { return "us" }, "region=us"))
	testkit.Must(c, c.executingNode().Register("report", func() string { return "eu" }, "region=eu"))
	testkit.Eventually(c, "the entry node knows both regions", func() bool {
		_, err := c.entry.Client().With(mpreg.At("region=eu")).Call(c.ctx, "report")
		return err == nil
	})
}

func reportAt(region string) request {
	return graph(step("region", "identity", region), command{Name: "report", Fun: "report", Refs: map[string][]string{"/at/region": {"region"}}})
}

func deniedLocFromResult(c *cell) {
	testkit.Slow(c)
	c.registerRegions()
	c.editAccessFile(tokenLine(callerToken) + "at = ['region=eu']\n")
	c.connect(c.endpoint(callerToken))
	c.wantResult(c.do(reportAt("eu")), "eu")
	c.wantError(c.do(reportAt("us")), mpreg.PermissionDenied, no)

	got := c.do(call("report"))
	if c.wantError(got, mpreg.InvalidRequest, no); strings.Contains(got.String(), "region=us") {
		c.Errorf("got %v, which names a forbidden loc", got)
	}
}

func shardsAreNoReplicas(c *cell) {
	c.registerRegions()
	got := c.do(call("report"))
	if c.wantError(got, mpreg.InvalidRequest, no); !strings.Contains(got.Err.Message, `"region=eu" and "region=us"`) {
		c.Errorf("got %v, want an error that names both regions", got)
	}
	for _, region := range []string{"eu", "us"} {
		c.wantResult(c.do(reportAt(region)), region)
	}
}

func barePattern(c *cell) {
	p := c.newProbe()
	cmd := atEach("last-loc", "shard=*")
	cmd.RequireShards = 0
	got := c.do(graph(step("first", "record", p.key, nil), cmd))
	c.wantError(got, mpreg.InvalidRequest, no)
	c.wantDetails(got, details{"shards": len(shards)})
	c.wantRuns(p, 0)
}

func inputOfOptional(c *cell) {
	receipt := step("receipt", "identity", ref{"charge"})
	receipt.Optional = &optional{Fallback: encode("-")}
	got := c.do(graph(step("charge", "fail", c.newProbe().key, "code"), receipt))
	c.wantError(got, outOfPaper, yes)
	c.wantDetails(got, details{"command": "charge"})
}

func nullIsNoStruct(c *cell) {
	c.wantError(c.do(graph(step("nobody", "identity", nil), step("greeting", "greet", ref{"nobody"}))), mpreg.InvalidArgument, no)
}

func textStaysText(c *cell) {
	got := c.do(graph(step("user", "add", 3, 4), step("grant", "identity", details{"role": "user"})))
	c.wantJSON(got, parseResults([]byte(`{"user":7,"grant":{"role":"user"}}`)))
}
