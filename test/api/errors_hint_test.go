package mpreg_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

func wantErrorText(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want an error with %q", err, text)
	}
}

func TestConnectErrorText(t *testing.T) {
	_, err := nodetest.Connect(t, testkit.Nowhere).Call(t.Context(), "echo", 1)
	if got, want := nodetest.AsError(t, err).Message, "cannot connect to "+testkit.Nowhere+": connection refused"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{}, "secret")))
	_, err = nodetest.Connect(t, s.URL(), mpreg.WithToken("wrong")).Call(t.Context(), "echo", 1)
	wantErrorText(t, err, "unauthenticated: cannot connect to "+s.URL()+": authentication failed: HTTP 401")
	_, err = nodetest.Connect(t, s.URL()).Call(t.Context(), "echo", 1)
	wantErrorText(t, err, "no token was presented; in Go, pass one with mpreg.WithToken")
}

func TestPeerLogHasTLSHint(t *testing.T) {
	cert, key := testkit.NewCA(t).Issue("node")
	secure := nodetest.Serve(t, mpreg.Config{TLSCert: cert, TLSKey: key})
	for url, hint := range map[string]string{
		secure.URL(): "set MPREG_TLS_CA", strings.Replace(secure.URL(), "wss", "ws", 1): "; use wss://",
	} {
		log := new(testkit.Journal)
		nodetest.Serve(t, mpreg.Config{Peers: []string{url}}, mpreg.WithLogger(log.Logger()))
		log.Await(t, hint)
	}
}

func TestJoinErrorNamesSetting(t *testing.T) {
	seed := nodetest.Serve(t, mpreg.Config{}, mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{Name: "app"}, "secret")))
	log := new(testkit.Journal)
	nodetest.Serve(t, mpreg.Config{Peers: []string{seed.URL()}}, mpreg.WithToken("secret"), mpreg.WithLogger(log.Logger()))
	log.Await(t, "may not join as a node; set node = true in the access file, or Identity.Node in the authenticator")
}

func TestPortInUseText(t *testing.T) {
	taken, _ := testkit.Listen(t)
	defer taken.Close()
	addr, _ := taken.Addr().(*net.TCPAddr)
	err := nodetest.NewServer(t, mpreg.Config{Port: addr.Port}).Serve(t.Context())
	wantErrorText(t, err, "cannot listen on "+addr.String()+": address already in use; stop the process")
	if _, ok := errors.AsType[*net.OpError](err); !ok {
		t.Errorf("%v does not wrap a *net.OpError", err)
	}
}

func TestNotFoundOnNamedNodeText(t *testing.T) {
	nodes := nodetest.Trio(t, func(i int, s *mpreg.Server) {
		if i == 2 {
			nodetest.Whereabouts(t, s, "where")
		}
	})
	for _, via := range nodes {
		client := via.Client().With(mpreg.OnNode("node-0"))
		for function, want := range map[string]string{
			"where": `node "node-0" does not provide function "where"; another node has a matching registration`,
			"nope":  `node "node-0" does not provide function "nope"`,
		} {
			_, err := client.Call(t.Context(), function)
			if e := nodetest.AsError(t, err); e.Code != mpreg.Unavailable || e.Message != want {
				t.Errorf("through %s: got %v, want %q", via.Name(), err, want)
			}
		}
	}
}

func TestDepartedNodeText(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3)
		first, killed, stopped := c.Node(0).Server(), c.Node(1).Server(), c.Node(2).Server()
		c.Node(1).Kill()
		testkit.Must(t, c.Node(2).Stop())
		testkit.Eventually(t, "both nodes are gone", func() bool {
			return nodetest.StateAt(first, killed.ID()) == mpreg.MemberDead && nodetest.StateAt(first, stopped.ID()) == mpreg.MemberLeft
		})
		for name, reason := range map[string]string{killed.Name(): "it is dead", stopped.Name(): "it has left the cluster"} {
			_, err := first.Client().With(mpreg.OnNode(name)).Call(t.Context(), "echo", 1)
			wantErrorText(t, err, `node "`+name+`" is unreachable: `+reason)
		}
	})
}

func TestCallOptionAsArgument(t *testing.T) {
	const want = "cannot encode args[1]: it is a call option, not an argument; pass it to Client.With"
	client := nodetest.Serve(t, mpreg.Config{}).Client()
	_, err := client.Call(t.Context(), "echos", 1, mpreg.At("gpu"))
	wantErrorText(t, err, want)
	r := mpreg.NewRequest()
	r.Add("echos", 1, mpreg.Timeout(time.Second))
	_, err = client.Do(t.Context(), r)
	wantErrorText(t, err, want)
}

func TestTimeoutTextHasValue(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	s.MustRegister("block", func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
	for _, client := range []*mpreg.Client{s.Client(), nodetest.Connect(t, s.URL())} {
		_, err := client.With(mpreg.Timeout(5)).Call(t.Context(), "block")
		wantErrorText(t, err, "call timed out after 5ns")

		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		_, err = client.With(mpreg.Timeout(time.Hour)).Call(ctx, "block")
		cancel()
		if !errors.Is(err, mpreg.DeadlineExceeded) || strings.Contains(err.Error(), "1h") {
			t.Errorf("the context's deadline expired first, but got %v", err)
		}
	}
}

func TestErrorTextNamesNestedCall(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{Name: "n"})
	s.MustRegister("div", func() error { return errors.New("division by zero") })
	for outer, inner := range map[string]string{"outer": "middle", "middle": "div"} {
		s.MustRegister(outer, func(ctx context.Context) (mpreg.Value, error) { return mpreg.FromContext(ctx).Call(ctx, inner) })
	}
	for _, client := range []*mpreg.Client{s.Client(), nodetest.Connect(t, s.URL())} {
		_, err := client.Call(t.Context(), "outer")
		wantErrorText(t, err, `failed: division by zero (function "outer", node "n", from nested call "div", executed)`)
	}
}

func TestMisplacedContextText(t *testing.T) {
	err := nodetest.NewServer(t, mpreg.Config{}).Register("f", func(int, context.Context) {})
	wantErrorText(t, err, "context.Context must be the first parameter")
}

func TestRequiredText(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	s.MustRegister("f", func(struct {
		Rate  float64 `json:"rate" validate:"required"`
		Years *int    `json:"years" validate:"required"`
		Sure  bool    `json:"sure" validate:"required"`
	}) {
	})
	_, err := s.Client().Call(t.Context(), "f")
	wantErrorText(t, err, "rate is required and must not be zero; years is required; sure is required and must be true")
}

func TestIncompleteTLSConfigText(t *testing.T) {
	for want, cfg := range map[string]mpreg.Config{
		"(MPREG_TLS_CERT) is set, but Config.TLSKey (MPREG_TLS_KEY) is not":        {TLSCert: "x.pem"},
		"(MPREG_TLS_KEY) is set, but Config.TLSCert (MPREG_TLS_CERT) is not":       {TLSKey: "x.pem"},
		"(MPREG_TLS_CLIENT_CA) is set, but Config.TLSCert (MPREG_TLS_CERT) is not": {TLSClientCA: "x.pem"},
	} {
		_, err := mpreg.NewServer(cfg)
		wantErrorText(t, err, want)
	}
}

func TestConfigWarningHints(t *testing.T) {
	t.Setenv("MPREG_LOCS", "gpu")
	t.Setenv("MPREG_LOG_LEVEL", "debug")
	_, err := mpreg.ConfigFromEnv()
	testkit.Must(t, err)
	log := new(testkit.Journal)
	stop := nodetest.Run(t, nodetest.NewServer(t, mpreg.Config{PingTimeout: 30}, mpreg.WithLogger(log.Logger())))
	testkit.Must(t, stop())
	got := strings.Join(log.Final(t), "\n")
	for _, want := range []string{
		"MPREG_LOCS; did you mean MPREG_RESOURCES?",
		"MPREG_LOG_LEVEL; use mpreg serve --log-level",
		"(Config.PingTimeout): suspicious value 30ns",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("want %q in:\n%s", want, got)
		}
	}
}

// An entry authorizer makes the coordinator look for the registration itself.
func TestNotFoundOnNamedNodeWithEntryAuthorizer(t *testing.T) {
	nodes := nodetest.Trio(t, func(i int, s *mpreg.Server) {
		if i == 2 {
			nodetest.Whereabouts(t, s, "where", "shard=1")
		}
	}, mpreg.WithEntryAuthorizer(func(context.Context, *mpreg.Invocation) error { return nil }))
	_, err := nodetest.Connect(t, nodes[0].URL()).With(mpreg.OnNode("node-1"), mpreg.At("shard=1")).Call(t.Context(), "where")
	want := `node "node-1" does not provide function "where" with locs ["shard=1"]`
	if e := nodetest.AsError(t, err); e.Code != mpreg.Unavailable || e.Message != want {
		t.Errorf("got %v, want %q", err, want)
	}
}
