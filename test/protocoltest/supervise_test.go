package protocoltest_test

import (
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// supervisingNode is a node that supervises a process. The process only reports the node's address
// and its token, so that the test can act as the worker.
type supervisingNode struct {
	*testkit.Journal
	t *testing.T
}

func supervise(t *testing.T, s *mpreg.Server, lastStep string, locs ...string) {
	t.Helper()
	testkit.Must(t, s.Supervise(1, func() *exec.Cmd {
		return testkit.Child(t.Context(), "echo key: $MPREG_URL $MPREG_TOKEN $MPREG_CLUSTER_ID", lastStep)
	}, locs...))
}

// key waits for what the next process was given.
func (e supervisingNode) key() (url, token, cluster string) {
	e.t.Helper()
	testkit.Eventually(e.t, "a process says what it was given", func() bool {
		for _, line := range e.Take() {
			if text, ok := strings.CutPrefix(line, "INFO key: "); ok {
				parts := strings.Fields(text)
				url, token, cluster = parts[0], parts[1], parts[2]
			}
		}
		return url != ""
	})
	return url, token, cluster
}

func showing(token string) websocket.Dialer {
	return websocket.Dialer{Subprotocols: []string{"mpreg", "mpreg.token." + token}}
}

// TestSupervised: a process that the node has started offers functions, which get its locs, and calls others
// for its callers. It can do nothing else, and its token counts nowhere else and no longer than it runs.
func TestSupervised(t *testing.T) {
	log := supervisingNode{&testkit.Journal{All: true}, t}
	s := nodetest.Serve(t, mpreg.Config{ClusterID: "c"}, mpreg.WithLogger(log.Logger()), mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{Name: "ann", Node: true}, "secret")))
	testkit.Must(t, s.Register("whose", func(name string) string { return name }))
	supervise(t, s, "wait", "gpu") // ends with its input
	url, token, cluster := log.key()
	if cluster != "c" {
		t.Errorf("the cluster is %q", cluster)
	}
	w := testkit.DialWorker(t, url, showing(token))
	w.Exchange(`{"what":"HELLO","cluster_id":"c","offers":[{"fun":"f","locs":["b","a"]}]}`, `{"role":"server-response","u":"h","r":"ADDED","error":null}`)
	if diff := cmp.Diff([]string{"f[a b gpu]", "whose[]"}, offersOf(s)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	result := testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), s.Client(), "f") })
	j := w.NextCall()
	if !strings.Contains(j.Text, `"offer_locs":["a","b"]`) {
		t.Errorf("the worker does not know its offer by %s", j.Text)
	}
	w.Send(`{"role":"rpc","u":"1","on_behalf_of":"` + j.U + `","cmds":[{"name":"x","fun":"whose","args":["ann"]}]}`)
	if a := w.Receive(); string(a.R["x"]) != `"ann"` {
		t.Errorf("a call for the caller: %s", a.Text)
	}
	w.Send(testkit.Request(`{"name":"x","fun":"whose","args":["me"]}`))
	if a := w.Rejection(); a.Error.Code != int(mpreg.PermissionDenied) {
		t.Errorf("a call of its own: %s", a.Text)
	}
	w.Respond(j, `"well"`)
	if got := testkit.Within(t, "the result", result); got.Value != "well" || got.Err != nil {
		t.Errorf("got %v, want %q", got, "well")
	}
	w.Exchange(`{"what":"GOODBYE","offers":[{"fun":"f","locs":["a","b"]}]}`, `{"role":"server-response","u":"h","r":"GONE","error":null}`)
	if got := offersOf(s); len(got) != 1 {
		t.Errorf("withdrawn, and still there: %q", got)
	}

	for name, door := range map[string]struct{ url, token string }{"the token elsewhere": {s.URL(), token}, "another token here": {url, "secret"}} {
		dialer := showing(door.token)
		if ws, response, err := dialer.DialContext(t.Context(), door.url, nil); err == nil || response == nil || response.StatusCode != http.StatusUnauthorized {
			t.Errorf("%s: %v", name, err)
			_ = ws.Close()
		} else {
			_ = response.Body.Close()
		}
	}
	inGo := testkit.DialWorker(t, url, websocket.Dialer{Subprotocols: []string{"mpreg.v1", "mpreg.token." + token}})
	inGo.Send(testkit.Request(`{"name":"x","fun":"whose","args":["me"]}`))
	if a := inGo.Rejection(); a.Error.Code != int(mpreg.PermissionDenied) {
		t.Errorf("what is no JSON for nodes and clients: %s", a.Text)
	}
}

// TestSupervisedAgain: a process that ends is started again, with another token.
func TestSupervisedAgain(t *testing.T) {
	log := supervisingNode{&testkit.Journal{All: true}, t}
	s := nodetest.NewServer(t, mpreg.Config{}, mpreg.WithLogger(log.Logger()))
	supervise(t, s, "fail") // begins when the node serves
	stop := nodetest.Run(t, s)
	_, first, _ := log.key()
	url, second, _ := log.key()
	if first == second {
		t.Error("the token is the same")
	}
	dialer := showing(first)
	if _, response, err := dialer.DialContext(t.Context(), url, nil); err == nil || response == nil || response.StatusCode != http.StatusUnauthorized {
		t.Errorf("the token of a process that has ended: %v", err)
	} else {
		_ = response.Body.Close()
	}
	testkit.Must(t, stop())
	if err := s.Supervise(1, func() *exec.Cmd { return nil }); err == nil {
		t.Error("a process for a node that has stopped")
	}
}

// TestSuperviseRejects: a call that can't work says so.
func TestSuperviseRejects(t *testing.T) {
	s := nodetest.NewServer(t, mpreg.Config{})
	command := func() *exec.Cmd { return nil }
	for _, err := range []error{s.Supervise(0, command), s.Supervise(1, nil), s.Supervise(1, command, "")} {
		if err == nil {
			t.Error("there is no error")
		}
	}
}

// TestReadinessWaitsForSupervised: only the first registration for each call before Serve counts.
func TestReadinessWaitsForSupervised(t *testing.T) {
	log := supervisingNode{&testkit.Journal{All: true}, t}
	s := nodetest.NewServer(t, mpreg.Config{}, mpreg.WithLogger(log.Logger()))
	for range 2 {
		supervise(t, s, "wait")
	}
	nodetest.Run(t, s) // waits for Server.Ready
	var keys [][]string
	testkit.Eventually(t, "both processes start", func() bool {
		for _, line := range log.Take() {
			if text, ok := strings.CutPrefix(line, "INFO key: "); ok {
				keys = append(keys, strings.Fields(text))
			}
		}
		return len(keys) == 2
	})
	expect := func(when string, want bool) {
		t.Helper()
		w := httptest.NewRecorder()
		s.ServeReady(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/readyz", nil))
		if status := s.Status().Ready; status != want || (w.Code == http.StatusOK) != want {
			t.Errorf("%s: Status.Ready is %t and /readyz says %q, want %t", when, status, w.Body, want)
		}
	}
	register := func(url, token string) testkit.Worker {
		w := testkit.DialWorker(t, url, showing(token))
		w.Register(`{"fun":"f"}`)
		return w
	}
	expect("at the start", false)
	workers := []testkit.Worker{register(s.URL(), ""), register(keys[0][0], keys[0][1]), register(keys[0][0], keys[0][1])}
	expect("with one process missing", false)
	workers = append(workers, register(keys[1][0], keys[1][1]))
	expect("with both", true)

	for _, w := range workers {
		testkit.Must(t, w.Close())
	}
	testkit.Eventually(t, "the workers are gone", func() bool { return s.Status().Links == 0 })
	supervise(t, s, "wait")
	expect("after losing the workers and adding another", true)
}
