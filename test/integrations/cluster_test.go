package integrations_test

import (
	"context"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"go.uber.org/goleak"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregotel"
)

func TestMain(m *testing.M) {
	testkit.IsolateEnvironment()
	os.Setenv("OTEL_SERVICE_NAME", "shop") // for the example: the SDK reads it once in a process
	goleak.VerifyTestMain(m)
}

// TestCluster checks that a request that three nodes execute arrives at a collector as one trace.
// A large result travels straight from b to c, and a function has a span of its own, in which it
// makes a further call.
func TestCluster(t *testing.T) {
	const secret = "secret"
	c := newCollector(t)
	var nodes []*mpreg.Server
	var stops []func()
	var peers []string
	for _, name := range []string{"a", "b", "c"} {
		provider, flush := c.provider(t, name)
		s := nodetest.NewServer(t, mpreg.Config{Name: name, Peers: peers}, mpreg.WithTracer(mpregotel.Tracer(provider)))
		switch name {
		case "a":
			testkit.Must(t, s.Register("store", func(string) {}))
		case "b":
			testkit.Must(t, s.Register("load", func(text string) string { return strings.Repeat(text, 100_000) }))
		case "c":
			testkit.Must(t, s.Register("shrink", func(ctx context.Context, text string) error {
				ctx, span := provider.Tracer("test").Start(ctx, "cut")
				defer span.End()
				_, err := mpreg.FromContext(ctx).Call(ctx, "store", text[:len(secret)])
				return err
			}))
		}
		stop := nodetest.Run(t, s)
		stops = append(stops, func() {
			testkit.Must(t, stop())
			flush()
		})
		nodes, peers = append(nodes, s), append(peers, s.URL())
	}
	nodetest.Acquainted(t, nodes...)
	provider, flush := c.provider(t, "client")
	client := nodetest.Connect(t, nodes[0].URL(), mpreg.WithToken(secret), mpreg.WithTracer(mpregotel.Tracer(provider)))

	r := mpreg.NewRequest()
	r.Add("shrink", r.Add("load", secret))
	_, err := client.With(mpreg.Header("key", secret)).Do(t.Context(), r)
	testkit.Must(t, err)
	flush()
	for _, stop := range stops { // a span may end after its caller has the answer
		stop()
	}

	want := `
client mpreg client
  a mpreg server
    a load internal
      a load client
        b load server
    a shrink internal uses a load internal
      a shrink client
        c shrink server
          c cut internal
            c store internal
              c store client
                a store server
`
	if diff := cmp.Diff(want, "\n"+c.tree()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	for _, s := range c.spans {
		if strings.Contains(s.String(), secret) {
			t.Errorf("%s of %s tells an argument, a header or a token: %v", s.Name, s.service, s.Span)
		}
	}

	hop := c.span(t, "a", "load", tracepb.Span_SPAN_KIND_CLIENT)
	u, err := url.Parse(nodes[1].URL())
	testkit.Must(t, err)
	if diff := cmp.Diff(map[string]string{
		"rpc.system.name": "mpreg", "rpc.method": "load", "server.address": u.Hostname(), "server.port": u.Port(),
		"mpreg.node": "a", "mpreg.node_id": nodes[0].ID(), "mpreg.peer_name": "b", "mpreg.request": hop["mpreg.request"], "mpreg.command": "load",
	}, hop); diff != "" {
		t.Errorf("a hop (-want +got):\n%s", diff)
	}
	there := c.span(t, "b", "load", tracepb.Span_SPAN_KIND_SERVER)
	if diff := cmp.Diff(map[string]string{
		"rpc.system.name": "mpreg", "rpc.method": "load", "network.peer.address": "127.0.0.1", "network.peer.port": there["network.peer.port"],
		"mpreg.node": "b", "mpreg.node_id": nodes[1].ID(), "mpreg.request": hop["mpreg.request"], "mpreg.command": "load",
	}, there); diff != "" {
		t.Errorf("a request (-want +got):\n%s", diff)
	}
}
