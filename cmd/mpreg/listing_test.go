package main

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// membersJSON is an answer of mpreg.peers. Its members have all fields and one
// more, the fewest fields, and null for unknown values. The first member is the
// node that answered.
const membersJSON = `[
{"id":"03","name":"beta","incarnation":3,"state":"alive","since":"2026-05-04T10:00:00Z","urls":["ws://10.0.0.2:6747","wss://beta.example.com/mpreg"],
 "resources":["dataset-v2","gpu","rows"],"functions":[
  {"name":"predict","locs":["gpu"],"signature":"(string) float64","doc":"Predicts."},
  {"name":"train","locs":[],"signature":"(string, main.settings) bool"},
  {"name":"train","locs":["big","gpu"],"signature":"(string, main.settings) bool"},
  {"name":"vectors","locs":[],"signature":"(...float64) []float64"}],"load":17,"version":4,"mood":"good"},
{"id":"01","name":"beta","incarnation":1,"state":"left","since":"2026-05-04T09:59:58Z"},
{"id":"02","name":"zeta"},
{"id":"05","name":"alpha","state":"suspect","since":"2026-05-04T11:59:57.5Z","urls":[],"resources":null,"functions":[
  {"name":"train","locs":["big","gpu"],"signature":"(string) bool"},{"name":"predict","locs":["gpu"],"signature":"(string) float64"}],"load":0},
{"id":"04","name":"alpha","state":"dead","since":"2026-05-01T11:00:00Z","urls":["ws://10.0.0.4:6747"],"load":null,
 "functions":[{"name":"gone","locs":[],"signature":"()"}]}]`

func parseMembers(t *testing.T) (list []member) {
	t.Helper()
	if err := json.Unmarshal([]byte(membersJSON), &list); err != nil {
		t.Fatal(err)
	}
	return list
}

func TestPeersTable(t *testing.T) {
	for wide, want := range map[bool]string{
		false: `NAME   STATE    URLS                   FUNCTIONS        RESOURCES      LOAD  AGE
beta*  alive    ws://10.0.0.2:6747,+1  predict[gpu],+3  dataset-v2,+2  17    2h
alpha  dead     ws://10.0.0.4:6747     gone             -              -     3d
alpha  suspect  -                      +2               -              0     2s
zeta   -        -                      -                -              -     -
`,
		true: `NAME   STATE    URLS                                             FUNCTIONS                                  RESOURCES            LOAD  AGE
beta*  alive    ws://10.0.0.2:6747,wss://beta.example.com/mpreg  predict[gpu],train,train[big,gpu],vectors  dataset-v2,gpu,rows  17    2h
alpha  dead     ws://10.0.0.4:6747                               gone                                       -                    -     3d
alpha  suspect  -                                                train[big,gpu],predict[gpu]                -                    0     2s
zeta   -        -                                                -                                          -                    -     -
`,
	} {
		var out bytes.Buffer
		now := time.Date(2026, 5, 4, 12, 0, 0, 0, time.UTC)
		if err := peersTable(parseMembers(t), now).Write(&out, wide); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, out.String()); diff != "" {
			t.Errorf("wide %t (-want +got):\n%s", wide, diff)
		}
	}
}

// TestPeers: what a node lists of itself is shown, and as JSON it is not
// changed.
func TestPeers(t *testing.T) {
	url := startNode(t, functions)
	got := execute(t.Context(), "", "peers", "--url", url, "--wide")
	lines := strings.Split(got.out, "\n")
	if got.status != exitOK || got.err != "" || len(lines) != 3 {
		t.Fatalf("%+v, want a title and a line", got)
	}
	want := "node-1* alive " + url + " fail,refuse,scale,where,where[gpu],where[-1],where[data, v2,gpu] -"
	if line := strings.Join(strings.Fields(lines[1]), " "); !strings.HasPrefix(line, want) {
		t.Errorf("got  %s\nwant %s", line, want)
	}

	called := execute(t.Context(), "", "call", "--url", url, "-o", "json", "mpreg.peers")
	got = execute(t.Context(), "", "peers", "--url", url, "-o", "json")
	var indented bytes.Buffer
	if err := json.Indent(&indented, []byte(called.out), "", "  "); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(outcome{exitOK, indented.String(), ""}, got, cmp.AllowUnexported(outcome{})); diff != "" {
		t.Errorf("in JSON (-want +got):\n%s", diff)
	}
}

// TestNode: with --node that node executes the call, even if --url is another
// one's.
func TestNode(t *testing.T) {
	first, stopFirst := serve(t, "--port", "0", "--name", "first", "--log-level", "error")
	_, stopSecond := serve(t, "--port", "0", "--name", "second", "--peers", first, "--log-level", "error")
	client := mpreg.NewClient(first, mpreg.Timeout(30*time.Second))
	defer client.Close()
	testkit.Eventually(t, "the first knows the second", func() bool {
		members, err := mpreg.Call[[]mpreg.Member](t.Context(), client, "mpreg.peers")
		return err == nil && len(members) == 2
	})
	for _, args := range [][]string{{"status"}, {"call", "mpreg.status"}} {
		got := execute(t.Context(), "", append(args, "--url", first, "--node", "second", "-o", "json")...)
		var s status
		if err := json.Unmarshal([]byte(got.out), &s); err != nil || got.status != exitOK || s.Node != "second" {
			t.Errorf("%q: got %+v, %v; want status %v and Node %q", args, got, err, exitOK, "second")
		}
	}
	got := execute(t.Context(), "", "peers", "--url", first, "--node", "second")
	if !strings.Contains(got.out, "\nsecond* ") || !strings.Contains(got.out, "\nfirst ") {
		t.Errorf("the peers of the second: %+v", got)
	}
	hint := "mpreg peers --url " + first + " lists the nodes and their functions"
	failed := parseFailure(t, exitNotExecuted, execute(t.Context(), "", "call", "--url", first, "--node", "third", "-o", "json", "echo", "1"))
	if failed.Error.Name != "unavailable" || failed.Error.Hint != hint {
		t.Errorf("a call on a node that is not known: %+v, want unavailable and the hint %q", failed, hint)
	}
	for _, stop := range []func(...string) (int, string){stopSecond, stopFirst} {
		if status, log := stop(); status != exitOK {
			t.Errorf("status %d:\n%s", status, log)
		}
	}
}

func TestFunctionsTable(t *testing.T) {
	members := parseMembers(t)
	for i := range 30 {
		members = append(members, member{Name: "n" + strconv.Itoa(10+i), State: "alive", Functions: []offer{
			{Name: "vectors", Signature: "(...float64) []float64"},
			{Name: "a-longer-name", Locs: []string{"l1", "l2"}, Signature: "(map[string]main.settings, ...main.options) (main.result)"},
		}})
	}
	want := `FUNCTION       LOCS     NODES                 SIGNATURE
a-longer-name  l1,l2    n10,n11,n12,n13,+26   (map[string]main.settings, ...mai…
predict        gpu      alpha,beta            (string) float64
train          -        beta                  (string, main.settings) bool
train          big,gpu  alpha                 (string) bool
train          big,gpu  beta                  (string, main.settings) bool
vectors        -        beta,n10,n11,n12,+27  (...float64) []float64
`
	var out, wide bytes.Buffer
	if err := functionsTable(offerings(members)).Write(&out, false); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if err := functionsTable(offerings(members)).Write(&wide, true); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"beta,n10,n11,n12,n13,n14,", ",n38,n39  (...float64) []float64\n", "  (map[string]main.settings, ...main.options) (main.result)\n"} {
		if !strings.Contains(wide.String(), want) {
			t.Errorf("in full there is no %q:\n%s", want, wide.String())
		}
	}
}

// TestFunctions: the functions of a node are listed, except for those that
// every node has.
func TestFunctions(t *testing.T) {
	url := startNode(t, func(register func(name string, fn any, locs ...string)) {
		register("where", func() string { return "" }, "gpu", "big")
		register("where", func() string { return "" })
		register("add", func(a, b int) int { return a + b })
	})
	want := `FUNCTION  LOCS     NODES   SIGNATURE
add       -        node-1  (int, int) int
where     -        node-1  () string
where     big,gpu  node-1  () string
`
	if diff := cmp.Diff(outcome{exitOK, want, ""}, execute(t.Context(), "", "functions", "--url", url), cmp.AllowUnexported(outcome{})); diff != "" {
		t.Errorf("in text (-want +got):\n%s", diff)
	}
	all := execute(t.Context(), "", "functions", "--url", url, "--all")
	for _, want := range []string{"\nadd              -        node-1  (int, int) int\n", "\necho             -        all     (any) any\n", "\nmpreg.status     -        all  "} {
		if all.status != exitOK || all.err != "" || !strings.Contains(all.out, want) {
			t.Errorf("with --all there is no %q: %+v", want, all)
		}
	}
	want = `[
  {
    "name": "add",
    "locs": [],
    "signature": "(int, int) int"
  },
`
	if got := execute(t.Context(), "", "functions", "--url", url, "-o", "json", "--all"); !strings.HasPrefix(got.out, want) || !strings.Contains(got.out, `"name": "echos"`) {
		t.Errorf("in JSON with --all: %+v, want\n%s", got, want)
	}
	if got := execute(t.Context(), "", "functions", "--url", url, "-o", "json"); got.status != exitOK || !strings.HasPrefix(got.out, want) {
		t.Errorf("in JSON: %+v, want\n%s", got, want)
	}
}

// TestNoFunctions: a newcomer learns that there are functions all the same.
func TestNoFunctions(t *testing.T) {
	got := execute(t.Context(), "", "functions", "--url", startNode(t, nil))
	want := outcome{exitOK, "FUNCTION  LOCS  NODES  SIGNATURE\n", "mpreg: no functions are registered; use --all to list built-in functions such as echo\n"}
	if diff := cmp.Diff(want, got, cmp.AllowUnexported(outcome{})); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestPeersTableShowsWeights(t *testing.T) {
	now := time.Now()
	var out strings.Builder
	members := []member{{Name: "a", State: "alive", Since: now}, {Name: "b", State: "alive", Since: now, Weight: "0%"}}
	if err := peersTable(members, now).Write(&out, false); err != nil {
		t.Fatal(err)
	}
	var last []string
	for line := range strings.Lines(out.String()) {
		fields := strings.Fields(line)
		last = append(last, fields[len(fields)-1])
	}
	if diff := cmp.Diff([]string{"WEIGHT", "-", "0%"}, last); diff != "" {
		t.Errorf("the last column (-want +got):\n%s", diff)
	}
}
