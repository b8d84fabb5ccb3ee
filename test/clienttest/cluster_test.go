package clienttest_test

import (
	"context"
	"iter"
	"math"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

const outcome = `call 3
keywords 225.0
stream 199
loc "b"
request [3,3]
worker "1-2"
caller ["ann",5]
events ["started","finished"]
broken [2001,"yes",2]
add [1006,"no",null]
nope [1012,"no",null]
canceled true
large true
restart true
after [0,2,4]
`

// TestCluster: each client can do all that it says, with two nodes of which one restarts.
func TestCluster(t *testing.T) {
	eachLanguage(t, func(t *testing.T, l language) {
		// The script may cancel "forever" before it starts, so "canceled" waits only while it runs.
		running, restart := make(chan bool, 1), make(chan bool, 1)
		known := mpreg.WithAuthenticator(func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
			return mpreg.Identity{Name: c.Token, Node: c.Token == "node", Worker: c.Token == "worker"}, nil
		})
		start := func(name string, cfg mpreg.Config) (*mpreg.Server, func() error) {
			s := nodetest.NewServer(t, cfg, known, mpreg.WithToken("node"))
			for fun, fn := range map[string]any{
				"add": func(a, b int) int { return a + b },
				"grow": func(start float64, by struct {
					Rate  float64 `json:"rate"`
					Years int     `json:"years"`
				}) float64 {
					return start * math.Pow(1+by.Rate, float64(by.Years))
				},
				"count": func(n int) iter.Seq2[int, error] {
					return func(yield func(int, error) bool) {
						for i := range n {
							if !yield(i, nil) {
								return
							}
						}
					}
				},
				"forever":  func(ctx context.Context) { running <- true; <-ctx.Done(); <-running },
				"canceled": func() bool { running <- true; return <-running },
				"restart":  func() bool { restart <- true; return true },
			} {
				testkit.Must(t, s.Register(fun, fn))
			}
			testkit.Must(t, s.Register("where", func() string { return name }, name))
			return s, nodetest.Run(t, s)
		}
		b, _ := start("b", mpreg.Config{Name: "b"})
		a, stop := start("a", mpreg.Config{Name: "a", Peers: []string{b.URL()}})
		nodetest.Acquainted(t, a, b)
		stopped := make(chan error, 1)
		go func() {
			<-restart
			stopped <- stop()
		}()
		got := l.run(t, "cluster", a.URL(), b.URL())
		if l.name == "JavaScript" {
			got = strings.Replace(got, "keywords 225\n", "keywords 225.0\n", 1) // it has one kind of numbers
		}
		if diff := cmp.Diff(outcome, got); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
		testkit.Must(t, <-stopped)
	})
}
