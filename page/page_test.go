package page_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
	"github.com/mpreg/mpreg/page"
)

func TestMain(m *testing.M) {
	spec := os.Getenv(nodeVariable)
	if spec == "" {
		testkit.Main(m)
	} else if err := runNode(spec); err != nil {
		log.Fatal(err)
	}
}

var pictures = flag.String("page.pictures", "", "directory for new pictures of the page; ../docs/images for those of docs/operations/web-ui.md")

var many = flag.Int("page.nodes", 20, "how many nodes TestManyReal runs")

// searched are the keyword arguments of search.query.
type searched struct {
	Limit  int  `json:"limit,omitempty"`
	Strict bool `json:"strict,omitempty"`
}

// shop registers what the nodes of these tests offer.
func shop(t *testing.T, s *mpreg.Server, loc string) {
	t.Helper()
	testkit.Must(t, s.Register("prices.quote", mpreg.Func(func(article string, pieces int) (float64, error) {
		if pieces < 1 {
			return 0, mpreg.Errorf(4001, "%d pieces of %s are no order", pieces, article)
		}
		return 2.5 * float64(pieces), nil
	}, mpreg.Doc("Returns the price of some pieces of an article."))))
	testkit.Must(t, s.Register("search.query", mpreg.Func(func(text string, o searched) []any { return []any{text, o.Limit, o.Strict} },
		mpreg.Doc("Finds articles by their text."))))
	testkit.Must(t, s.Register("search.shard", mpreg.Func(func(text string) int {
		testkit.Delay(time.Duration(cmp.Or(5*len(text), 120)) * time.Millisecond) // so that the picture of a request has something to show
		return len(text)
	}, mpreg.Doc("Counts the finds in one shard.")), loc))
}

func home(s *mpreg.Server) string { return "http" + strings.TrimPrefix(s.URL(), "ws") + "/" }

// shoot takes a screenshot if -page.pictures is set.
func shoot(b *browser, name string) {
	b.t.Helper()
	if *pictures != "" {
		b.picture(filepath.Join(*pictures, name+".png"))
	}
}

// TestFiles: the files are public, and browsers keep to the policy that comes with each.
func TestFiles(t *testing.T) {
	s := nodetest.NewServer(t, mpreg.Config{}, mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{Name: "staff"}, "secret")))
	page.Add(s)
	for path, want := range map[string]string{
		"/": "text/html; charset=utf-8", "/page/main.mjs": "text/javascript; charset=utf-8",
		"/page/mpreg.mjs": "text/javascript; charset=utf-8", "/page/icon.svg": "image/svg+xml",
	} {
		answer := httptest.NewRecorder()
		s.HTTP().ServeHTTP(answer, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, http.NoBody))
		head := answer.Header()
		policy := head.Get("Content-Security-Policy")
		if answer.Code != http.StatusOK || head.Get("Content-Type") != want || answer.Body.Len() == 0 ||
			!strings.Contains(policy, "default-src 'none'") || !strings.Contains(policy, "frame-ancestors 'none'") || strings.Contains(policy, "unsafe") {
			t.Errorf("%s: %d %v", path, answer.Code, head)
		}
		again := httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, http.NoBody)
		again.Header.Set("If-None-Match", head.Get("Etag"))
		answer = httptest.NewRecorder()
		if s.HTTP().ServeHTTP(answer, again); answer.Code != http.StatusNotModified {
			t.Errorf("%s again: %d", path, answer.Code)
		}
	}
}

// threeNodes runs a cluster of three nodes. The first one has the page. The returned function stops the last one.
func threeNodes(t *testing.T) (nodes []*mpreg.Server, stop func() error) {
	t.Helper()
	for i, name := range []string{"anna", "bert", "carla"} {
		cfg := mpreg.Config{Name: name}
		if i > 0 {
			cfg.Peers = []string{nodes[0].URL()}
		}
		s := nodetest.NewServer(t, cfg)
		shop(t, s, fmt.Sprintf("shard=%d", i))
		if i == 0 {
			page.Add(s)
		}
		stop = nodetest.Run(t, s)
		nodes = append(nodes, s)
	}
	nodetest.Acquainted(t, nodes...)
	return nodes, stop
}

// TestCluster: the page shows what a cluster is and does, and notices when a node has gone.
func TestCluster(t *testing.T) {
	b := openBrowser(t)
	nodes, stopLast := threeNodes(t)
	first := nodes[0]
	b.size(1280, 800, "light")
	b.open(home(first))
	b.sees("#picture", "3 connections")
	b.sees("#functions", "shard=1 bert")
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := 0; ctx.Err() == nil; i++ {
			_, _ = first.Client().Call(ctx, "prices.quote", "pen", i%20) // one of 20 fails
		}
	}()
	b.sees("#functions td .failure", "")
	b.sees("#functions", "µs")
	b.fitsWindows()
	stop()
	<-done
	testkit.Must(t, stopLast())
	b.sees("#members", "left")
	b.sees("#picture", "1 connection")
	const program = "<img src=x onerror=document.title='ran'>"
	testkit.Must(t, nodes[1].Register(program, func() {}))
	b.sees("#functions", program)
	if title := b.eval("document.title"); title != "mpreg" {
		t.Errorf("the name of a function ran as a program: %s", title)
	}
}

// TestKilled: the page says that a node is dead, and puts it first.
func TestKilled(t *testing.T) {
	b := openBrowser(t)
	c := mpregtest.NewCluster(t, 3)
	s := c.Node(0).Server()
	page.Add(s)
	web := httptest.NewServer(s.HTTP())
	defer web.Close()
	b.size(1280, 800, "light")
	b.open(web.URL)
	b.sees("#picture", "3 connections")
	c.Node(2).Kill()
	b.sees("#members tbody tr:first-child", c.Node(2).Name())
	b.sees("#members tbody tr:first-child", "dead since")
	b.sees("#summary", "1 dead")
	b.do("Page.navigate", map[string]any{"url": "about:blank"}, nil) // so that its websocket ends
}

// TestToken checks that the UI prompts for a token, reports a wrong one, and does not persist
// the right one.
func TestToken(t *testing.T) {
	b := openBrowser(t)
	s := nodetest.NewServer(t, mpreg.Config{}, mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{Name: "staff"}, "secret")))
	shop(t, s, "shard=0")
	page.Add(s)
	nodetest.Run(t, s)
	b.size(1280, 800, "light")
	b.open(home(s))
	b.sees("#login", "requires a token")
	b.enter("#token", "wrong")
	b.press("Enter", 13)
	b.sees("#refusal", "invalid credentials")
	b.enter("#token", "secret")
	b.press("Enter", 13)
	b.sees("#functions", "prices.quote")
	if kept := b.eval("JSON.stringify([localStorage, sessionStorage, document.cookie, location.href, document.getElementById('token').value])"); strings.Contains(kept, "secret") {
		t.Errorf("the token is kept: %s", kept)
	}
}

// failing is a request whose last command fails.
const failing = `{"refs": "explicit", "cmds": [
  {"name": "pens", "fun": "search.shard", "locs": ["shard=0"], "args": ["pen"]},
  {"name": "blue pens", "fun": "search.shard", "locs": ["shard=1"], "args": ["blue ballpoint pen"]},
  {"name": "both", "fun": "echos", "args": [null, null], "refs": {"/args/0": ["pens"], "/args/1": ["blue pens"]}},
  {"name": "stock", "fun": "search.shard", "locs": ["shard=2"], "args": [""]},
  {"name": "price", "fun": "prices.quote", "args": ["pen", null], "refs": {"/args/1": ["stock"]}}
]}`

// TestRejected checks that the UI explains rejected connections and denied calls.
func TestRejected(t *testing.T) {
	b := openBrowser(t)
	b.size(1280, 800, "light")
	open := nodetest.NewServer(t, mpreg.Config{})
	page.Add(open)
	nodetest.Run(t, open)
	b.open(strings.Replace(home(open), "127.0.0.1", "node.test", 1))
	b.sees("#notice", "MPREG_ALLOWED_ORIGINS")

	guarded := nodetest.NewServer(t, mpreg.Config{}, mpreg.WithAuthorizer(func(_ context.Context, call *mpreg.Invocation) error {
		if call.Function == "mpreg.peers" {
			return mpreg.Errorf(mpreg.PermissionDenied, "not for you")
		}
		return nil
	}))
	shop(t, guarded, "shard=0")
	page.Add(guarded)
	nodetest.Run(t, guarded)
	b.open(home(guarded))
	b.sees("#notice", "you are not allowed to list nodes: not for you")
	b.sees("#functions", "prices.quote")

	private := nodetest.NewServer(t, mpreg.Config{}, mpreg.WithAuthorizer(func(_ context.Context, call *mpreg.Invocation) error {
		if call.Function == "mpreg.requests" {
			return mpreg.Errorf(mpreg.PermissionDenied, "others' requests are not for you")
		}
		return nil
	}))
	page.Add(private)
	nodetest.Run(t, private)
	b.open(home(private) + "#requests")
	b.sees("#console .failure", "others' requests are not for you")
}

// TestConsole: forms call functions and run requests of several commands, by the keyboard alone.
func TestConsole(t *testing.T) {
	b := openBrowser(t)
	nodes, _ := threeNodes(t)
	b.size(1280, 800, "light")
	b.open(home(nodes[0]) + "#call/search.query")
	b.sees("#console", "Finds articles")
	b.enter("#console input", "red pens")
	b.press("Tab", 9)
	b.do("Input.insertText", map[string]any{"text": "7"}, nil)
	b.press("Enter", 13)
	b.sees("#console pre", "[\n  \"red pens\",\n  7,\n  false\n]")

	b.eval("location.hash = '#call/prices.quote'")
	b.sees("#console", "price of some pieces")
	b.enter("#console input", "pen")
	b.press("Tab", 9)
	b.press("Enter", 13)
	b.sees("#console [role=alert]", "args[1] is missing.")
	b.do("Input.insertText", map[string]any{"text": "0"}, nil)
	b.press("Enter", 13)
	b.sees("#console [role=alert]", "0 pieces of pen are no order")
	b.sees("#console [role=alert]", "Code 4001. The function ran.")
	b.sees("#console .waterfall .failed", "prices.quote")

	b.eval("location.hash = '#run'")
	b.sees("#console", "Run a request")
	b.enter("#console textarea", `{"refs": "explicit", "cmds": [{"name": "price", "fun": "prices.quote", "args": ["pen", 4]},
		{"name": "both", "fun": "echos", "args": [null, null], "refs": {"/args/0": ["price"], "/args/1": ["price"]}}]}`)
	b.press("Tab", 9)
	b.press("Enter", 13)
	b.sees("#console pre", "10,\n    10")
	b.sees("#console .waterfall", "both")
	b.enter("#console textarea", failing)
	b.press("Tab", 9)
	b.press("Enter", 13)
	b.sees("#console [role=alert]", "0 pieces of pen are no order")
	b.sees("#console .waterfall .failed", "price")
	b.sees("#console .waterfall", "blue pens")
	shoot(b, "page-request")
	b.eval("(document.querySelector('#console [aria-label=Close]').click(), 1)")
	testkit.Eventually(t, "the form is closed", func() bool { return b.eval("document.getElementById('console').open") == "false" })
	b.eval("location.hash = '#call/echo'")
	b.sees("#console", "Returns its argument.")
	b.press("Escape", 27)
	testkit.Eventually(t, "the form is closed", func() bool { return b.eval("document.getElementById('console').open") == "false" })
}

// TestLastRequests: the page lists how requests of all callers went, each as a waterfall.
func TestLastRequests(t *testing.T) {
	b := openBrowser(t)
	nodes, _ := threeNodes(t)
	b.size(1280, 800, "light")
	b.open(home(nodes[0]) + "#requests")
	b.sees("#console", "on 3 nodes")
	client := nodetest.Connect(t, nodes[1].URL())
	_, err := client.Call(t.Context(), "prices.quote", "pen", 0)
	if err == nil {
		t.Fatal("no pieces have a price")
	}
	r := mpreg.NewRequest()
	r.Add("prices.quote", "pen", r.Add("search.shard", "blue pen").At("shard=2"))
	_, err = client.Do(t.Context(), r)
	testkit.Must(t, err)
	b.sees("#console", "code 4001")
	b.sees("#console", "search.shard, prices.quote")
	// On a busy machine the page's own calls are slow, and have rows too.
	const rows = "[...document.querySelectorAll('#console details summary')].filter(row => row.innerText.includes('prices.quote'))"
	if latest := b.eval(rows + "[0].innerText"); !strings.Contains(latest, "search.shard, prices.quote") || !strings.Contains(latest, "at bert") {
		t.Errorf("the first row is %s", latest)
	}
	b.eval("(" + rows + "[0].focus(), 1)")
	b.press("Enter", 13)
	b.sees("#console details[open] .waterfall", "carla")
	shoot(b, "page-requests")
	if text := b.eval("document.getElementById('console').innerText"); strings.Contains(text, "pieces of pen") {
		t.Errorf("the page shows a value: %s", text)
	}
}

// TestMany checks that, with 300 nodes, the UI lists problems first and arranges the nodes by
// their connections.
func TestMany(t *testing.T) {
	url := serveWithClient(t, "many.mjs")
	b := openBrowser(t)
	b.size(1280, 800, "light")
	b.open(url + "#node/node7")
	b.sees("#picture", "1,192 connections between 300 nodes")
	b.sees("#members tbody tr:first-child", "worker-41")
	b.sees("#path", "worker-7")
	b.expect(functionOrder, "prices.quote")
	if *pictures != "" {
		b.await(cells("#members", "worker-299", "Calls/s")+` !== "–"`, "true")
		b.size(1280, 500, "light")
		b.eval("document.getElementById('node-section').scrollIntoView()")
		shoot(b, "page-many")
	}
}

// TestManyReal checks that the UI discovers every node of a sparsely connected cluster.
func TestManyReal(t *testing.T) {
	b := openBrowser(t)
	c := mpregtest.NewCluster(t, *many, mpregtest.Seeds(2), mpregtest.Setup(func(i int, s *mpreg.Server) error {
		shop(t, s, fmt.Sprintf("shard=%d", i%4))
		return nil
	}))
	s := c.Node(0).Server()
	page.Add(s)
	web := httptest.NewServer(s.HTTP())
	defer web.Close()
	c.Node(11).Kill()
	b.size(1280, 800, "light")
	b.open(web.URL + "/#node/" + c.Node(7).Server().ID())
	b.sees("#members tbody tr:first-child", "dead since")
	b.sees("#path", "node-7")
	b.sees("#members tbody tr:last-child td:last-child", "min") // the last node has answered
	b.open("about:blank")                                       // so that its websocket ends
}
