package nodecalltest_test

import (
	"context"
	"errors"
	"iter"
	"regexp"
	"sort"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

const messageLimit = 4096

// limitMessages lowers the message limit of one node, so that the last hop of a call to it is the tightest.
func limitMessages(node int) mpregtest.Option {
	return mpregtest.Config(func(i int, cfg *mpreg.Config) {
		if i == node {
			cfg.MaxMessageBytes = messageLimit
		}
	})
}

// In the cluster of largestArgument, the calls of origin reach provider only through relay.
const origin, provider, relay = 0, 1, 2

// A sizedCall makes one call with the given argument.
type sizedCall func(ctx context.Context, c *mpreg.Client, argument string) error

func unary(function string, opts ...mpreg.CallOption) sizedCall {
	return func(ctx context.Context, c *mpreg.Client, argument string) error {
		_, err := c.With(opts...).Call(ctx, function, argument)
		return err
	}
}

var sizedCalls = map[string]sizedCall{
	"function":       unary("take"),
	"worker in JSON": unary("json"),
	"worker in CBOR": unary("cbor", mpreg.UseCodec(codec.CBOR{})),
	"stream": func(ctx context.Context, c *mpreg.Client, argument string) error {
		for _, err := range mpreg.Stream[string](ctx, c, "stream", argument) {
			return err
		}
		return errors.New("no item")
	},
	"upload": func(ctx context.Context, c *mpreg.Client, argument string) error {
		_, err := c.Call(ctx, "upload", argument, one("a"))
		return err
	},
}

var sizedCallers = map[string]func(*mpregtest.Cluster) *mpreg.Client{
	"direct":  func(c *mpregtest.Cluster) *mpreg.Client { return c.Node(relay).Server().Client() },
	"relayed": func(c *mpregtest.Cluster) *mpreg.Client { return c.Node(origin).Server().Client() },
	"client":  func(c *mpregtest.Cluster) *mpreg.Client { return c.Node(relay).Client(mpreg.WithToken("client")) },
}

// TestNamesCostNoMessageBytes checks that the names of nodes do not lower the size of the largest call.
func TestNamesCostNoMessageBytes(t *testing.T) {
	testkit.Slow(t)
	const jitter = 32 // the size of a forwarded call varies between clusters, but by less than half of a name
	for callerName, caller := range sizedCallers {
		for callName, call := range sizedCalls {
			t.Run(callerName+"/"+callName, func(t *testing.T) {
				want := largestArgument(t, false, caller, call)
				got := largestArgument(t, true, caller, call)
				if got < want-jitter || want < messageLimit/2 {
					t.Errorf("the largest argument has %d bytes with names, and %d without", got, want)
				}
			})
		}
	}
}

// largestArgument returns the size of the largest argument with which call succeeds in a new cluster. If named is true, its
// nodes have long names, and its client has the credentials of a node.
func largestArgument(t *testing.T, named bool, caller func(*mpregtest.Cluster) *mpreg.Client, call sizedCall) (size int) {
	t.Helper()
	authenticator := mpreg.WithAuthenticator(func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
		name := c.Token + strings.Repeat(".example", 8)
		switch {
		case c.Token == "worker":
			return mpreg.Identity{Worker: true}, nil
		case c.Token == "client", named:
			return mpreg.Identity{Name: name, Node: named}, nil
		}
		return mpreg.Identity{Node: true}, nil
	})
	options := mpregtest.ServerOptions(func(i int) []mpreg.ServerOption {
		return []mpreg.ServerOption{authenticator, mpreg.WithToken(host(i)), mpreg.WithLogger(testkit.Quiet)}
	})
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3, options, unreachable(origin, provider), limitMessages(provider))
		server := c.Node(provider).Server()
		server.MustRegister("take", func(string) {})
		server.MustRegister("stream", func(string) iter.Seq2[string, error] { return one("a") })
		server.MustRegister("upload", func(string, iter.Seq2[string, error]) {})
		worker := testkit.DialWorker(t, c.Node(provider).URL(), websocket.Dialer{NetDialContext: c.Dial})
		worker.Send(`{"role":"auth","u":"a","token":"worker"}`)
		worker.Next()
		worker.Register(`{"fun":"json"},{"fun":"cbor","accept":"cbor"}`)
		defer worker.Close()
		go answerAll(worker.Conn)
		c.WaitConverged()

		client := caller(c)
		size = sort.Search(messageLimit, func(n int) bool {
			err := call(t.Context(), client, strings.Repeat("x", n+1))
			if err != nil {
				testkit.WantError(t, "a large call", err, mpreg.ResourceExhausted, mpreg.ExecutedNo, "limit", "message_bytes")
			}
			return err != nil
		})
	})
	return size
}

var callID = regexp.MustCompile(`"u":"[^"]*"`)

// answerAll responds to each call of a worker until its connection closes. It accepts no message above the node's limit.
func answerAll(conn *websocket.Conn) {
	conn.SetReadLimit(messageLimit)
	for {
		_, call, err := conn.ReadMessage()
		if err != nil {
			return
		}
		_ = conn.WriteMessage(websocket.TextMessage, []byte(`{"role":"internal-answer",`+string(callID.Find(call))+`}`))
	}
}

// TestPaddingGainsNoRights has a limited node try each size of a call around the one from which its name no longer fits.
func TestPaddingGainsNoRights(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, fourServices, enforced, unreachable(storefront, reports, billing), limitMessages(billing))
		s.Node(billing).Server().MustRegister("hook", func(ctx context.Context, _ string) string { return mpreg.InfoFromContext(ctx).Sender })
		s.WaitConverged()
		for way, client := range map[string]*mpreg.Client{"relayed": s.own(reports), "as a client": s.client(admin, "reports")} {
			senders := make(map[string]bool)
			for size := messageLimit - 200; size < messageLimit; size++ {
				padding := strings.Repeat("x", size)
				if sender, err := s.call(client, "hook", padding); err == nil {
					senders[sender] = true
				}
				if _, err := s.call(client, "charge", padding); err == nil {
					t.Fatalf("%s: reports has charged with %d bytes", way, size)
				}
			}
			if len(senders) != 2 || !senders["reports"] || !senders[""] {
				t.Errorf("%s: a permitted function saw the senders %v, want reports and then none", way, senders)
			}
		}
	})
}
