package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/requestfile"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
)

func TestRun(t *testing.T) {
	url := startNode(t, functions)
	for _, test := range []struct {
		name, request, args, want string
	}{
		{
			"names",
			`{"cmds":[{"name":"first","fun":"echo","args":["hi there!"]},{"name":"second","fun":"echo","args":["first"]}]}`, "json",
			`{"second":"hi there!"}` + "\n",
		},
		{
			"as on the wire",
			`{"role":"rpc","u":"7","cmds":[{"name":"a","fun":"where","locs":["gpu"]},{"name":"b","fun":"echo","args":[1.0]}]}`, "json",
			`{"a":"on a gpu","b":1.0}` + "\n",
		},
		{
			"explicit references",
			`{"refs":"explicit","return":["x"],"cmds":[
				{"name":"x","fun":"echo","args":[{"deep":[1,9007199254740993]}]},
				{"name":"y","fun":"echos","args":["x",null],"refs":{"/args/1":["x","deep",1]}}]}`, "json",
			`{"x":{"deep":[1,9007199254740993]},"y":["x",9007199254740993]}` + "\n",
		},
		{
			"text",
			`{"cmds":[{"name":"a","fun":"echo","args":[{"n":1.0}]}]}`, "text",
			"{\n  \"a\": {\n    \"n\": 1.0\n  }\n}\n",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			want := outcome{exitOK, test.want, ""}
			got := execute(t.Context(), test.request, "run", "-", "--url", url, "-o", test.args)
			if diff := cmp.Diff(want, got, cmp.AllowUnexported(outcome{})); diff != "" {
				t.Errorf("from standard input (-want +got):\n%s", diff)
			}
			file := filepath.Join(t.TempDir(), "request.json")
			if err := os.WriteFile(file, []byte(test.request), 0o600); err != nil {
				t.Fatal(err)
			}
			got = execute(t.Context(), "", "run", file, "--url", url, "-o", test.args)
			if diff := cmp.Diff(want, got, cmp.AllowUnexported(outcome{})); diff != "" {
				t.Errorf("from a file (-want +got):\n%s", diff)
			}
		})
	}
}

func TestRunFails(t *testing.T) {
	url := startNode(t, functions)
	for _, test := range []struct {
		name, request, code string
		status              int
	}{
		{"no JSON", `{"cmds":`, "invalid_request", exitUsage},
		{"no commands", `{"cmds":[]}`, "invalid_request", exitUsage},
		{"a cycle", `{"cmds":[{"name":"a","fun":"echo","args":["b"]},{"name":"b","fun":"echo","args":["a"]}]}`, "invalid_request", exitUsage},
		{"a name twice", `{"cmds":[{"name":"a","fun":"echo","args":[1]},{"name":"a","fun":"echo","args":[2]}]}`, "invalid_request", exitUsage},
		{"an unknown result", `{"return":["b"],"cmds":[{"name":"a","fun":"echo","args":[1]}]}`, "invalid_request", exitUsage},
		{"an unknown reference", `{"refs":"explicit","cmds":[{"name":"a","fun":"echo","args":[1],"refs":{"/args/0":["b"]}}]}`, "invalid_request", exitUsage},
		{"a command fails", `{"cmds":[{"name":"a","fun":"fail"},{"name":"b","fun":"echo","args":["a"]}]}`, "failed", exitFailed},
		{"the only command is refused", `{"cmds":[{"name":"a","fun":"nope"}]}`, "unavailable", exitNotExecuted},
		{"all others wait for the refused one", `{"cmds":[{"name":"b","fun":"echo","args":["a"]},{"name":"a","fun":"nope"}]}`, "unavailable", exitNotExecuted},
		{"another does not wait", `{"cmds":[{"name":"b","fun":"echo","args":["c"]},{"name":"a","fun":"nope"}]}`, "unavailable", exitFailed},
		{"a command is refused after another has run", `{"cmds":[{"name":"a","fun":"echo","args":[[]]},{"name":"b","fun":"scale","args":["a"]}]}`, "invalid_argument", exitFailed},
	} {
		t.Run(test.name, func(t *testing.T) {
			got := parseFailure(t, test.status, execute(t.Context(), test.request, "run", "-", "--url", url, "-o", "json"))
			if got.Error.Name != test.code {
				t.Errorf("got %+v, want %s", got, test.code)
			}
		})
	}
}

// TestRunReports: if a request asks for its levels and a summary, they are
// printed with the results.
func TestRunReports(t *testing.T) {
	url := startNode(t, nil)
	const cmds = `"cmds":[{"name":"a","fun":"echo","args":[1.0]},{"name":"b","fun":"echos","args":["a",[1,  2]]}]}`
	type level struct {
		Index      int
		Results    json.RawMessage
		DurationMS *float64 `json:"duration_ms"`
		Ended      time.Time
	}
	type report struct {
		Results json.RawMessage
		Levels  []level
		Summary *struct {
			DurationMS   *float64  `json:"duration_ms"`
			LevelsMS     []float64 `json:"levels_ms"`
			SlowestLevel *int      `json:"slowest_level"`
		}
	}
	const intermediate, summary = `"return_intermediate_results":true,`, `"include_execution_summary":true,`
	for _, ask := range []string{intermediate, summary, intermediate + summary} {
		got := execute(t.Context(), "{"+ask+cmds, "run", "-", "--url", url, "-o", "json")
		var r report
		if err := json.Unmarshal([]byte(got.out), &r); err != nil || got.status != exitOK {
			t.Fatalf("%s: got %+v, %v; want status %v", ask, got, err, exitOK)
		}
		if want := `{"b":[1.0,[1,  2]]}`; string(r.Results) != want {
			t.Errorf("%s: results %s, want %s", ask, r.Results, want)
		}
		if asked := strings.Contains(ask, summary); asked != (r.Summary != nil) ||
			asked && (len(r.Summary.LevelsMS) != 2 || r.Summary.DurationMS == nil || r.Summary.SlowestLevel == nil) {
			t.Errorf("%s: %s", ask, got.out)
		}
		if asked := strings.Contains(ask, intermediate); asked != (r.Levels != nil) {
			t.Errorf("%s: %s", ask, got.out)
		}
		for i, want := range []string{`{"a":1.0}`, `{"b":[1.0,[1,  2]]}`}[:len(r.Levels)] {
			if l := r.Levels[i]; l.Index != i || string(l.Results) != want || l.DurationMS == nil || l.Ended.IsZero() {
				t.Errorf("%s: level %d is %+v, want results %s", ask, i, l, want)
			}
		}
	}
	got := execute(t.Context(), "{"+intermediate+summary+cmds, "run", "-", "--url", url)
	table := regexp.MustCompile(`^\{\n[^}]+\n\}\n\nlevel 0  \S+ +\{"a":1\.0\}\nlevel 1  \S+ +\{"b":\[1\.0,\[1,2\]\]\}\ntotal    \S+ +slowest: level [01], `)
	if got.status != exitOK || !table.MatchString(got.out) {
		t.Errorf("in text: %+v", got)
	}
}

func TestRunInterruptedWhileReading(t *testing.T) {
	stdin, writer := io.Pipe()
	defer writer.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var out, err bytes.Buffer
	status := run(ctx, []string{"run", "-"}, stdio{in: stdin, out: &out, err: &err})
	if got, want := err.String(), "mpreg: reading the request: context canceled\n"; status != exitFailed || got != want {
		t.Errorf("status %d, standard error %q; want %d, %q", status, got, exitFailed, want)
	}
}

func TestRunAcceptsBOMAndCRLF(t *testing.T) {
	url := startNode(t, nil)
	got := execute(t.Context(), "\ufeff{\"cmds\":[{\"name\":\"a\",\"fun\":\"echo\",\"args\":[1]}]}\r\n", "run", "-", "--url", url, "-o", "json")
	if want := (outcome{exitOK, `{"a":1}` + "\n", ""}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// An unknown field has no effect, as on the wire, and a warning tells the user.
func TestRunWarns(t *testing.T) {
	url := startNode(t, nil)
	for output, warnings := range map[string]string{
		"text": `mpreg: standard input: ignoring field "stream": mpreg run prints only whole results; remove it, or use mpreg call --stream
mpreg: standard input: ignoring unknown field "cmds[0].loc": did you mean "locs"?
`,
		"json": `{"warning":"standard input: ignoring field \"stream\": mpreg run prints only whole results; remove it, or use mpreg call --stream"}
{"warning":"standard input: ignoring unknown field \"cmds[0].loc\": did you mean \"locs\"?"}
`,
	} {
		got := execute(t.Context(), `{"stream":true,"cmds":[{"name":"a","fun":"echo","args":[1],"loc":["gpu"]}]}`, "run", "-", "--url", url, "-o", output)
		if got.status != exitOK || got.out == "" {
			t.Errorf("%s: %+v", output, got)
		}
		if diff := cmp.Diff(warnings, got.err); diff != "" {
			t.Errorf("%s (-want +got):\n%s", output, diff)
		}
	}
}

// TestRunRejected: the exit status and the hint say that nothing was executed
// only if no command was. An authorizer may refuse a command with the code of a
// wrong request.
func TestRunRejected(t *testing.T) {
	var ran atomic.Int32
	url := startNode(t, func(register func(string, any, ...string)) {
		register("first", func() int32 { return ran.Add(1) })
	}, mpreg.WithAuthorizer(func(_ context.Context, call *mpreg.Invocation) error {
		if call.Function == "echo" {
			return mpreg.Errorf(mpreg.InvalidRequest, "no echoes here")
		}
		return nil
	}))
	const first, refused = `{"name":"a","fun":"first"}`, `{"name":"b","fun":"echo","args":["a"]}`
	for cmds, want := range map[string]struct {
		status int
		ran    int32
	}{
		first + "," + refused: {exitFailed, 1},
		first + "," + first:   {exitUsage, 0}, // one name twice
	} {
		ran.Store(0)
		got := execute(t.Context(), `{"cmds":[`+cmds+`]}`, "run", "-", "--url", url)
		if n := ran.Load(); got.status != want.status || n != want.ran {
			t.Errorf("%s: %+v after %d commands, want %+v", cmds, got, n, want)
		}
	}
}

func TestParseRequestErrorPosition(t *testing.T) {
	const command = `{"name":"a","fun":"echo","args":[1]}`
	for _, test := range []struct{ name, request, want string }{
		{"empty", " \n\t", "f.json: empty input; "},
		{"a comma too many", "{\"cmds\":[\n  " + command + ",\n]}", "f.json:3:1: malformed JSON: extra comma before this position"},
		{"on the first line", `{"cmds":[}`, "f.json:1:10: malformed JSON: missing ] before this position"},
		{"characters, not bytes", "{\n \"日本\": x", "f.json:2:8: malformed JSON: unquoted word: "},
		{"an end too soon", "{\"cmds\":[\n" + command + "\n]", "f.json:3:1: malformed JSON: unexpected end of input: the { at 1:1 is not closed"},
		{"more after it", "{\"cmds\":[" + command + "]}\n\nx", "f.json:3:1: malformed JSON: unexpected data after the request"},
		{"a bare word", "{cmds:[]}", "f.json:1:2: malformed JSON: keys need double quotes: "},
		{"no object", `[` + command + `]`, "malformed message: the message must be an object, not a list"},
		{"no function", `{"cmds":[{"name":"a"}]}`, `field "cmds[0].fun" is missing or empty`},
		{"a longer name", `{"cmds":[{"name":"a","function":"echo","loc":["x"]}]}`,
			`field "cmds[0].fun" is missing or empty; found unknown field "cmds[0].function": did you mean "fun"?`},
		{"a misspelled field in strict mode", `{"refs":"strict","cmds":[{"name":"a","fun":"echo","foreach":["/args/0"]}]}`,
			`unknown command field "foreach": did you mean "for_each"?`},
		{"a longer name of the list", `{"commands":[{"name":"a","fun":"echo"}]}`,
			`field "cmds" is missing or empty; found unknown field "commands": did you mean "cmds"?`},
	} {
		t.Run(test.name, func(t *testing.T) {
			_, err := requestfile.Parse("f.json", []byte(test.request))
			e, ok := errors.AsType[*mpreg.Error](err)
			if !ok || e.Code != mpreg.InvalidRequest || e.Executed != mpreg.ExecutedNo || !strings.HasPrefix(e.Message, test.want) {
				t.Errorf("got %v, want an invalid request, not executed, that begins with %s", err, test.want)
			}
		})
	}
}

func displayIn(w io.Writer) *screen.Display {
	return &screen.Display{W: w, Size: func() (int, int) { return 80, 24 }}
}

// TestDisplay: a picture replaces the one before, and no line of it wraps.
func TestDisplay(t *testing.T) {
	var out strings.Builder
	d := screen.Display{W: &out, Colour: true, Size: func() (int, int) { return 5, 24 }}
	d.Draw([]screen.Row{nil, nil})
	out.Reset()
	d.Draw([]screen.Row{{screen.Red.Of("日本語"), screen.Plain.Of("x")}})
	if got, want := out.String(), "\r\x1b[2A\x1b[2K\x1b[31m日本…\x1b[0m\r\n\x1b[J"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

// TestRunOnTerminal: the waterfall is for people, and stays out of the results.
func TestRunOnTerminal(t *testing.T) {
	url := startNode(t, nil)
	for flag, shows := range map[string]bool{"--output=text": true, "--output=json": false, "--quiet": false} {
		var out, drawn strings.Builder
		in := strings.NewReader(`{"cmds":[{"name":"a","fun":"echo","args":[1]},{"name":"b","fun":"echo","args":["a"]}]}`)
		status := run(t.Context(), []string{"run", "-", "--url", url, flag}, stdio{in: in, out: &out, err: &drawn, errDisplay: displayIn(&drawn)})
		text := drawn.String()
		if status != exitOK || strings.Join(strings.Fields(out.String()), "") != `{"b":1}` ||
			strings.Contains(text, "node-1") != shows || strings.Contains(text, "2 finished") != shows {
			t.Errorf("%s: status %d, %q and %q", flag, status, &out, text)
		}
	}
}
