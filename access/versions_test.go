package access_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// The model has two users with fixed tokens, and two with JWTs. Node 0 runs the function "local", and node 1 "remote".
var (
	modelUsers     = []string{"fixed-a", "fixed-b", "jwt-a", "jwt-b"}
	modelFunctions = []string{"local", "remote"}
)

// A modelFile is a version of an access file: the entry of each user that has one.
type modelFile map[string]modelEntry

type modelEntry struct {
	name  string
	calls []string
}

// drawFile deals the same few names to the users anew, so that entries are renamed and names pass to other credentials.
func drawFile(random *rand.Rand, complete bool) modelFile {
	f := make(modelFile)
	for i, name := range random.Perm(len(modelUsers)) {
		if complete || random.IntN(4) > 0 {
			calls := slices.DeleteFunc(slices.Clone(modelFunctions), func(string) bool { return random.IntN(3) == 0 })
			f[modelUsers[i]] = modelEntry{fmt.Sprint("entry-", name), calls}
		}
	}
	return f
}

func (f modelFile) String() string {
	var text strings.Builder
	for user, e := range f {
		calls := "call = " + strings.ReplaceAll(fmt.Sprintf("%q", e.calls), " ", ",")
		if strings.HasPrefix(user, "jwt") {
			text.WriteString(claimsEntry(e.name, fmt.Sprintf("sub = %q", user), calls))
		} else {
			text.WriteString(entry(e.name, user, calls))
		}
	}
	return text.String()
}

// runsAs returns the name under which a call runs, or "" if the file does not allow it.
func (f modelFile) runsAs(user, function string) string {
	if slices.Contains(f[user].calls, function) {
		return f[user].name
	}
	return ""
}

// A modelCaller is a user's open connection. call returns the caller's name as the function saw it, or "".
type modelCaller struct {
	user, transport string
	call            func(function string) string
}

func connectUser(c *guardedCluster, user string) []modelCaller {
	token := user
	if strings.HasPrefix(user, "jwt") {
		token = signedToken(c.t, jwt.MapClaims{"sub": user})
	}
	through := func(client *mpreg.Client) func(string) string {
		return func(function string) string {
			name, _ := mpreg.Call[string](c.t.Context(), client, function)
			return name
		}
	}
	client := c.Node(0).Client(mpreg.WithToken(token))
	testkit.Must(c.t, client.Ready(c.t.Context()))
	handlerClient, err := c.clientFor(token)
	testkit.Must(c.t, err)
	socket := c.socket(0, token)
	return []modelCaller{
		{user, "Go client", through(client)},
		{user, "ClientFor", through(handlerClient)},
		{user, "JSON", func(function string) string {
			socket.Send(testkit.Request(`{"name":"r","fun":"` + function + `"}`))
			return strings.Trim(string(socket.Receive().R["r"]), `"`)
		}},
	}
}

// TestOneVersionJudgesEachCall replaces the file repeatedly while connections stay open. Around a reload, each call must
// get the outcome of the old file or of the new one, and afterwards that of the new one.
func TestOneVersionJudgesEachCall(t *testing.T) {
	seeds := uint64(100)
	if testing.Short() {
		seeds = 4
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testFileSequence(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func testFileSequence(t *testing.T, random *rand.Rand) {
	current := drawFile(random, true)
	c := newGuardedCluster(t, 2, current.String())
	for i, function := range modelFunctions {
		c.Node(i).Server().MustRegister(function, func(ctx context.Context) string { return mpreg.InfoFromContext(ctx).Identity.Name })
	}
	c.WaitConverged()
	var callers []modelCaller
	callAll := func(before, after modelFile) {
		var calls sync.WaitGroup
		for _, caller := range callers {
			calls.Go(func() {
				for _, function := range modelFunctions {
					want := []string{before.runsAs(caller.user, function), after.runsAs(caller.user, function)}
					if got := caller.call(function); !slices.Contains(want, got) {
						t.Errorf("%s calls %s through %s: ran as %q, want one of %q", caller.user, function, caller.transport, got, want)
					}
				}
			})
		}
		calls.Wait()
	}
	var previous modelFile
	for range 8 {
		for user := range current {
			if _, connected := previous[user]; !connected {
				callers = append(callers, connectUser(c, user)...)
			}
		}
		previous = current
		current = drawFile(random, false)
		c.replace(current.String())
		for range 4 {
			callAll(previous, current)
			testkit.Pass(400 * time.Millisecond)
		}
		callAll(current, current)
		callers = slices.DeleteFunc(callers, func(caller modelCaller) bool { return current[caller.user].name == "" })
	}
}

// TestRunningRequestAfterReload reloads the file between the two commands of a graph.
func TestRunningRequestAfterReload(t *testing.T) {
	const both, first = "call = ['wait', 'echo']", "call = ['wait']"
	for name, test := range map[string]struct {
		before, after string
		allowed       bool
	}{
		"entry renamed":                {both, entry("renamed", "old", both), true},
		"permission granted":           {first, entry("app", "old", both), true},
		"token replaced":               {both, entry("app", "new", both), true},
		"token replaced, more rights":  {first, entry("app", "new", both), false},
		"token replaced, fewer rights": {both, entry("app", "new", first), false},
		"token moved to another entry": {both, entry("app", "new", both) + entry("guests", "old", first), false},
		"token moved, more rights":     {first, entry("app", "new", first) + entry("admins", "old", both), false},
		"entry removed":                {both, "", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newGuardedCluster(t, 1, entry("app", "old", test.before))
			c.Node(0).Server().MustRegister("wait", func() { testkit.Pass(50 * time.Second) }) // longer than DrainTimeout
			client := c.Client(mpreg.WithToken("old"))
			r := mpreg.NewRequest()
			r.Add("echo", r.Add("wait"))
			graph := testkit.Later(func() (*mpreg.Response, error) { return client.Do(t.Context(), r) })
			testkit.Pass(time.Second)
			c.reload(test.after)
			client.Call(t.Context(), "echo", 1) // a rejected call must not shorten the graph's grace

			if err := (<-graph).Err; !test.allowed {
				testkit.WantError(t, name, err, mpreg.PermissionDenied, mpreg.ExecutedNo)
			} else if err != nil {
				t.Errorf("%s: got %v, want success", name, err)
			}
		})
	}
}

// TestRunningRequestFollowsRenewedToken changes the file before and after a caller, whose graph is waiting, presents a new
// token. In the end only that token allows the graph's last command.
func TestRunningRequestFollowsRenewedToken(t *testing.T) {
	member := func(groups ...string) string { return signedToken(t, jwt.MapClaims{"sub": "ada", "groups": groups}) }
	admit := func(name, group string) string {
		return claimsEntry(name, fmt.Sprintf("groups = %q", group), "call = ['*']") + claimsEntry("guests", "sub = '*'", "")
	}
	for _, name := range []string{"staff", "renamed"} {
		synctest.Test(t, func(t *testing.T) {
			c := newGuardedCluster(t, 1, admit("staff", "old"))
			c.Node(0).Server().MustRegister("wait", func() { testkit.Pass(10 * time.Second) })
			var token atomic.Value
			token.Store(member("old"))
			client := c.Client(mpreg.WithTokenFunc(func(context.Context) (string, error) { return token.Load().(string), nil }))
			r := mpreg.NewRequest()
			r.Add("echo", r.Add("wait"))
			graph := testkit.Later(func() (*mpreg.Response, error) { return client.Do(t.Context(), r) })
			socket := c.socket(0, member("old"))
			socket.Send(testkit.Request(`{"name":"a","fun":"wait"},{"name":"b","fun":"echo","args":["a"]}`))
			synctest.Wait()

			c.reload(admit(name, "old"))
			token.Store(member("old", "new"))
			socket.Send(fmt.Sprintf(`{"role":"auth","u":"a","token":%q}`, token.Load()))
			socket.Receive()
			testkit.Pass(2 * time.Second)
			c.reload(admit(name, "new"))
			if got := socket.Receive(); got.Error != nil {
				t.Errorf("JSON client of the entry %s: got %s, want success", name, got.Text)
			}
			if err := (<-graph).Err; err != nil {
				t.Errorf("Go client of the entry %s: got %v, want success", name, err)
			}
		})
	}
}

func TestClientKeepsCallingWithoutPermissionToJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newGuardedCluster(t, 1, entry("app", "app", "call = ['*']\nnode = true"))
		socket := c.socket(0, "app")
		c.reload(entry("app", "app", "call = ['*']"))
		socket.Alive()
	})
}

func TestReplacedTokenRegistersNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newGuardedCluster(t, 1, entry("workers", "old", "offer = true")+entry("others", "kept", "offer = true"))
		replaced := testkit.Worker{Socket: c.socket(0, "old")}
		kept := testkit.Worker{Socket: c.socket(0, "kept")}
		c.reload(entry("workers", "new", "offer = true") + entry("others", "kept", "offer = true"))
		kept.Register(`{"fun":"f"}`)
		replaced.Notify(`{"what":"HELLO","offers":[{"fun":"g"}]}`)
		if got := replaced.Rejection(); got.Error.Code != int(mpreg.Unauthenticated) {
			t.Errorf("got %s, want unauthenticated", got.Text)
		}
	})
}

func TestReplacedNodeTokenForwardsNoCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newGuardedCluster(t, 2, "")
		c.Node(1).Server().MustRegister("f", func() { t.Error("a node with a replaced token has started a call") })
		c.WaitConverged()
		c.nodeEntry = entry("nodes", "replaced", "node = true")
		c.reload("")
		testkit.Pass(time.Second)
		_, err := c.Node(0).Server().Client().Call(t.Context(), "f")
		if e := nodetest.AsError(t, err); e.Executed != mpreg.ExecutedNo {
			t.Errorf("forwarded call: got %v, want not executed", err)
		}
	})
}

// TestRotationLosesNoCall rotates the token that two nodes and a client share.
func TestRotationLosesNoCall(t *testing.T) {
	admit := func(tokens ...string) string {
		for i, token := range tokens {
			tokens[i] = fmt.Sprintf("'sha256:%x'", sha256.Sum256([]byte(token)))
		}
		return "[[caller]]\nname = 'nodes'\nnode = true\ncall = ['*']\ntoken = [" + strings.Join(tokens, ",") + "]\n"
	}
	for run := range 6 {
		gradual := run == 0 // the other runs replace the token at once, as after a leak, at various points between two reloads
		synctest.Test(t, func(t *testing.T) {
			c := newGuardedCluster(t, 2, "", mpregtest.Latency(5*time.Millisecond))
			c.Node(1).Server().MustRegister("wait", testkit.Pass)
			c.WaitConverged()
			c.nodeEntry = admit("node")
			c.reload("")
			token, err := mpreg.TokenFromFile(c.nodeToken)
			testkit.Must(t, err)
			client := c.Node(0).Client(token)
			end := time.Now().Add(70 * time.Second)
			if !gradual {
				end = time.Now().Add(10 * time.Second)
			}
			var callers sync.WaitGroup
			for _, duration := range []time.Duration{130 * time.Millisecond, 170 * time.Millisecond, 20 * time.Second} {
				callers.Go(func() {
					for time.Now().Before(end) {
						if _, err := client.Call(t.Context(), "wait", duration); err != nil {
							t.Errorf("run %d: a call of %v: got %v, want success", run, duration, err)
							return
						}
					}
				})
			}
			testkit.Pass(3*time.Second + time.Duration(run)*210*time.Millisecond)
			if gradual {
				c.nodeEntry = admit("node", "rotated")
				c.reload("")
			}
			write(t, c.nodeToken, "rotated")
			if gradual {
				testkit.Pass(3 * time.Second)
			}
			c.nodeEntry = admit("rotated")
			c.reload("")
			callers.Wait()
		})
	}
}
