package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// fanOutFunctions registers "size", which works at one shard and fails at another, and "zeros".
func fanOutFunctions(register func(string, any, ...string)) {
	register("size", func(ctx context.Context) (int, error) {
		if mpreg.InfoFromContext(ctx).Shard != "shard=a" {
			return 0, errors.New("disk error")
		}
		return 7, nil
	}, "shard=a", "shard=b")
	register("zeros", func(n int) []int { return make([]int, n) })
}

// mapRequest returns a request that calls a function once for each of n zeros, with the fallback 1.
func mapRequest(n int, function string) string {
	return fmt.Sprintf(`{"refs":"strict","cmds":[{"name":"l","fun":"zeros","args":[%d]},`+
		`{"name":"m","fun":%q,"args":[null],"refs":{"/args/0":["l"]},"for_each":["/args/0"],"optional":{"fallback":1}}]}`, n, function)
}

const partialRequest = `{"refs":"strict","cmds":[{"name":"n","fun":"size","at_each":["shard=*","spare=*"],"optional":{"fallback":0}}]}`

func TestRunFanOut(t *testing.T) {
	url := startNode(t, fanOutFunctions)
	for request, want := range map[string]outcome{
		mapRequest(3, "echo"): {exitOK, `{"m":[0,0,0]}` + "\n", ""},
		`{"refs":"strict","cmds":[{"name":"n","fun":"size","at_each":["shard=a*"],"require_shards":1}]}`: {exitOK, `{"n":[7]}` + "\n", ""},
	} {
		if got := execute(t.Context(), request, "run", "-", "--url", url, "-o", "json"); got != want {
			t.Errorf("%s: got %+v, want %+v", request, got, want)
		}
	}
	got := execute(t.Context(), partialRequest, "run", "-", "--url", url)
	lines := strings.Split(got.err, "\n")
	if got.status != exitOK || strings.Join(strings.Fields(got.out), "") != `{"n":[7,0]}` || len(lines) != 3 ||
		!strings.HasPrefix(lines[0], `mpreg: incomplete result: unavailable: no node provides function "size" with a loc matching "spare=*"`) ||
		!strings.HasPrefix(lines[1], `mpreg: optional command failed, using its fallback: failed: disk error (command "n[shard=b]"`) {
		t.Errorf("got %+v", got)
	}
}

func TestCallEach(t *testing.T) {
	url := startNode(t, func(register func(string, any, ...string)) {
		register("tag", func(ctx context.Context, word string) string {
			return word + "@" + mpreg.InfoFromContext(ctx).Shard
		}, "shard=a", "shard=b")
	})
	for _, test := range []struct {
		args     string
		status   int
		out, err string
	}{
		{"x --each shard=*", exitOK, `["x@shard=a","x@shard=b"]`, "tag called 2 shards: shard=a shard=b"},
		{"x --each shard=b --each shard=a", exitOK, `["x@shard=b","x@shard=a"]`, ""},
		{"x --each shard=* --stream", exitUsage, "", "--each cannot be combined with --stream"},
		{"x --each=", exitUsage, "", "--each must not be empty"},
		{"x --each shard=* --require-shards 2", exitOK, `["x@shard=a","x@shard=b"]`, ""},
		{"x --each shard=* --require-shards 3", exitNotExecuted, "", "3"},
		{"x --require-shards 2", exitUsage, "", "--require-shards needs --each"},
		{"x --at shard=a --header secret", exitUsage, "", "--header must have the form NAME=VALUE"},
		{"x --at shard=*", exitNotExecuted, "", "use AtEach (at_each, --each or ?each=)"},
		{"90210", exitNotExecuted, "", `to send 90210 as a string, quote it as JSON: '"90210"'`},
		{"true", exitNotExecuted, "", `'"true"'`},
	} {
		got := execute(t.Context(), "", append([]string{"call", "--url", url, "tag"}, strings.Fields(test.args)...)...)
		if got.status != test.status || strings.Join(strings.Fields(got.out), "") != test.out ||
			!strings.Contains(got.err, test.err) || test.err == "" && got.err != "" {
			t.Errorf("%s: got %+v, want %+v", test.args, got, test)
		}
	}
}

// loseShard has a worker offer a shard of a function, and exit.
func loseShard(t *testing.T, url, function, shard string) {
	t.Helper()
	ws, response, err := websocket.DefaultDialer.DialContext(t.Context(), url, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	defer ws.Close()
	hello := fmt.Sprintf(`{"what":"HELLO","offers":[{"fun":%q,"locs":[%q]}]}`, function, shard)
	for _, notice := range []string{hello, `{"what":"GOODBYE"}`} {
		if err := ws.WriteMessage(websocket.TextMessage, []byte(`{"role":"server","u":"h","server":`+notice+`}`)); err != nil {
			t.Fatal(err)
		}
		if _, _, err := ws.ReadMessage(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestEachReportsLostShard checks that neither --each nor ?each= passes a partial answer off as a whole one.
func TestEachReportsLostShard(t *testing.T) {
	url := startNode(t, fanOutFunctions)
	loseShard(t, url, "size", "shard=a2")

	for _, args := range [][]string{{"call", "size", "--each", "shard=a*"}, {"run", "-"}} {
		const file = `{"refs":"strict","cmds":[{"name":"n","fun":"size","at_each":["shard=a*"]}]}`
		got := execute(t.Context(), file, append(args, "--url", url, "-o", "json")...)
		if got.status != exitNotExecuted || got.out != "" || !strings.Contains(got.err, "shard=a2") {
			t.Errorf("%s: got %+v, want status %v and an error that names shard=a2", args[0], got, exitNotExecuted)
		}
	}

	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http"+url[len("ws"):]+"/call/size?each=shard=a*", nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusBadRequest {
		t.Errorf("got status %d for a pattern without a number of shards, want 400", response.StatusCode)
	}
}

// TestRunHelpExample runs the fan-out that the help shows.
func TestRunHelpExample(t *testing.T) {
	url := startNode(t, func(register func(string, any, ...string)) {
		register("list", func() []string { return []string{"a", "bcd"} })
		register("count", func(file string) int { return len(file) })
		register("size", func() int { return 7 }, "shard=0", "shard=1")
	})
	_, example, _ := strings.Cut(new(runCommand).Help(), `{"refs"`)
	example, _, _ = strings.Cut(`{"refs"`+example, "\n\n")
	want := outcome{exitOK, `{"counts":[1,3],"sizes":[7,7]}` + "\n", ""}
	if got := execute(t.Context(), example, "run", "-", "--url", url, "-o", "json"); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// TestRunEnvelope checks that --envelope prints what HTTP callers get.
func TestRunEnvelope(t *testing.T) {
	url := startNode(t, fanOutFunctions)
	for _, request := range []string{
		partialRequest,
		mapRequest(1, "missing"),
		`{"cmds":[{"name":"a","fun":"echo","args":[1.0]}]}`,
		`{"refs":"strict","cmds":[{"name":"n","fun":"size","at_each":["spare=*"],"optional":{"fallback":0}}]}`,
	} {
		post, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http"+strings.TrimPrefix(url, "ws")+"/run?envelope", strings.NewReader(request))
		if err != nil {
			t.Fatal(err)
		}
		post.Close = true
		response, err := http.DefaultClient.Do(post)
		if err != nil {
			t.Fatal(err)
		}
		want, err := io.ReadAll(response.Body)
		if err := errors.Join(err, response.Body.Close()); err != nil {
			t.Fatal(err)
		}
		got := execute(t.Context(), request, "run", "-", "--url", url, "--envelope", "-o", "json")
		if diff := cmp.Diff(string(want), got.out); diff != "" || got.status != exitOK {
			t.Errorf("%s: status %d (-HTTP +CLI):\n%s", request, got.status, diff)
		}
	}
	got := execute(t.Context(), `{"include_execution_summary":true,`+partialRequest[1:], "run", "-", "--url", url, "--envelope")
	var members map[string]json.RawMessage
	if err := json.Unmarshal([]byte(got.out), &members); err != nil || len(members) != 4 || members["summary"] == nil ||
		!strings.Contains(got.out, "\n  \"shards\": {\n    \"n\": [\n      \"shard=a\",\n") {
		t.Errorf("as text, with a summary: %+v, %v", got, err)
	}
}

// TestRunWideFanOut checks that 10,000 failures print a few lines, and that none of them is lost.
func TestRunWideFanOut(t *testing.T) {
	testkit.Large(t)
	const n = 10_000
	url := startNode(t, fanOutFunctions)
	file := filepath.Join(t.TempDir(), "trace.json")
	var out, warned, drawn strings.Builder
	status := run(t.Context(), []string{"run", "-", "--url", url, "--envelope", "--timeline", file},
		stdio{in: strings.NewReader(mapRequest(n, "missing")), out: &out, err: &warned, errDisplay: displayIn(&drawn)})
	const last = `mpreg: command "m" has 9995 more failed or missing elements; --envelope lists all of them` + "\n"
	if text := warned.String(); status != exitOK || strings.Count(text, "\n") != 6 || !strings.HasSuffix(text, last) {
		t.Errorf("status %d, warnings:\n%.2000s", status, text)
	}
	if !strings.Contains(drawn.String(), "1 finished, 10000 failed, 9980 not shown") {
		t.Error("the progress display lacks the final counts")
	}
	trace, err := os.ReadFile(file)
	if err != nil || !json.Valid(trace) {
		t.Fatalf("invalid timeline: %v", err)
	}
	if spans, listed := strings.Count(string(trace), `"cat":"failed"`), strings.Count(out.String(), `"loc":`); spans != n || listed != n {
		t.Errorf("%d failed spans and %d entries in left_out, want %d", spans, listed, n)
	}
}

func TestLeftOutWarningsOfManyCommands(t *testing.T) {
	var r mpreg.Response
	for i := range 1000 {
		r.LeftOut = append(r.LeftOut, mpreg.LeftOut{Command: strconv.Itoa(i), Err: mpreg.Errorf(mpreg.Failed, "no")})
	}
	if got := leftOutWarnings(&r); len(got) != 11 || !strings.HasPrefix(got[10], "990 more commands have") {
		t.Errorf("got %d warnings, ending with %q", len(got), got[len(got)-1])
	}
}

// TestRunFanOutFails checks that the exit status is exitNotExecuted only if no function ran.
func TestRunFanOutFails(t *testing.T) {
	url := startNode(t, fanOutFunctions)
	const each = `"args":[null],"refs":{"/args/0":["l"]},"for_each":["/args/0"]`
	for _, test := range []struct {
		name, cmds    string
		status        int
		command, hint string
	}{
		{"no shard matches", `{"name":"n","fun":"size","at_each":["spare=*"]}`, exitNotExecuted, "n", "lists the available"},
		{"a misspelled function", `{"name":"n","fun":"sise","at_each":["shard=*"]}`, exitNotExecuted, "n", "did you mean"},
		{"too few shards", `{"name":"n","fun":"size","at_each":["shard=*"],"require_shards":3}`, exitNotExecuted, "n", "mpreg peers"},
		{"too few shards, beside another command", `{"name":"l","fun":"zeros","args":[1]},{"name":"n","fun":"size","at_each":["shard=*"],"require_shards":3}`, exitFailed, "n", "mpreg peers"},
		{"one shard is unknown", `{"name":"n","fun":"size","at_each":["shard=a","spare"]}`, exitFailed, "n[spare]", ""},
		{"an element is rejected", `{"name":"l","fun":"zeros","args":[1]},{"name":"m","fun":"missing",` + each + `}`, exitFailed, "m[0]", "lists the available"},
		{"an element has the name of a command", `{"name":"m[0]","fun":"zeros","args":[1]},{"name":"m","fun":"missing",` + strings.Replace(each, `"l"`, `"m[0]"`, 1) + `}`, exitFailed, "m[0]", "lists the available"},
		{"the list is rejected", `{"name":"l","fun":"missing"},{"name":"m","fun":"echo",` + each + `}`, exitNotExecuted, "l", "lists the available"},
		{"not a list", `{"name":"l","fun":"echo","args":[1]},{"name":"m","fun":"echo",` + each + `}`, exitFailed, "m", `"for_each"`},
		{"a literal equals a name", `{"name":"a","fun":"echo","args":["b"]},{"name":"b","fun":"missing","args":[null],"refs":{"/args/0":["a"]}}`, exitFailed, "b", "lists the available"},
	} {
		t.Run(test.name, func(t *testing.T) {
			got := execute(t.Context(), `{"refs":"strict","cmds":[`+test.cmds+`]}`, "run", "-", "--url", url, "-o", "json")
			e := parseFailure(t, test.status, got).Error
			if !strings.Contains(got.err, `"command":"`+test.command+`"`) || !strings.Contains(e.Hint, test.hint) {
				t.Errorf("got %+v, want command %s and a hint with %s", got, test.command, test.hint)
			}
		})
	}
}

func TestLongListDetail(t *testing.T) {
	want := "[" + strings.Repeat("null,", 19) + "null] and 9980 more"
	if got := detail("missing_shards", make([]any, 10_000)); got != want {
		t.Errorf("got %.200s, want %s", got, want)
	}
}
