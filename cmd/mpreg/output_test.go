package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestPrintResponse(t *testing.T) {
	value := func(data string) mpreg.Value { return codec.Raw(codec.JSON{}, []byte(data)) }
	levels := []mpreg.Level{
		{
			Index: 0, Results: map[string]mpreg.Value{"b<": value("[1,  2]"), "a": value(`"x"`)},
			Ended: time.Date(2025, 3, 1, 12, 0, 0, 5_000, time.FixedZone("", 3600)), Duration: 1_500_000,
		},
		{
			Index: 1, Results: map[string]mpreg.Value{"c": value("1.0")},
			Ended: time.Date(2025, 3, 1, 11, 0, 1, 0, time.UTC), Duration: 6_999, // 0.007 ms as a float
		},
	}
	summary := &mpreg.Summary{
		Duration: 2 * time.Second, Levels: []time.Duration{1_500_000, 6_999},
		SlowestLevel: 0, ParallelCommands: 2, Hops: 1,
	}
	const (
		indented    = "{\n  \"c\": 1.0\n}\n"
		slowest     = "slowest: level 0, commands in parallel: 2, on other nodes: 1\n"
		levelsJSON  = `"levels":[{"index":0,"duration_ms":1.5,"ended":"2025-03-01T11:00:00.000005Z","results":{"a":"x","b<":[1,  2]}},{"index":1,"duration_ms":0.007,"ended":"2025-03-01T11:00:01Z","results":{"c":1.0}}]`
		summaryJSON = `"summary":{"duration_ms":2000,"levels_ms":[1.5,0.007],"slowest_level":0,"parallel_commands":2,"hops":1}`
	)
	for _, test := range []struct {
		name       string
		levels     []mpreg.Level
		summary    *mpreg.Summary
		text, json string
	}{
		{"results alone", nil, nil, indented, `{"c":1.0}`},
		{
			"levels", levels, nil,
			indented + "\nlevel 0  1.5ms  {\"a\":\"x\",\"b<\":[1,2]}\nlevel 1  7µs    {\"c\":1.0}\n",
			`{"results":{"c":1.0},` + levelsJSON + `}`,
		},
		{
			"summary", nil, summary,
			indented + "\nlevel 0  1.5ms\nlevel 1  7µs\ntotal    2s  " + slowest,
			`{"results":{"c":1.0},` + summaryJSON + `}`,
		},
		{
			"both", levels, summary,
			indented + "\nlevel 0  1.5ms  {\"a\":\"x\",\"b<\":[1,2]}\nlevel 1  7µs    {\"c\":1.0}\ntotal    2s     " + slowest,
			`{"results":{"c":1.0},` + levelsJSON + `,` + summaryJSON + `}`,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := &mpreg.Response{Results: levels[1].Results, Levels: test.levels, Summary: test.summary}
			for format, want := range map[string]string{"text": test.text, "json": test.json + "\n"} {
				var out bytes.Buffer
				if err := (&target{Output: format}).printResponse(&out, r); err != nil {
					t.Error(err)
				}
				if diff := cmp.Diff(want, out.String()); diff != "" {
					t.Errorf("%s (-want +got):\n%s", format, diff)
				}
			}
		})
	}
}

func TestTerminal(t *testing.T) {
	for _, test := range []struct{ name, text, want string }{
		{"plain", "a line\n\tand another: ünïcode 日本\u3000e\u0301 👩\u200d👧\n", "a line\n\tand another: ünïcode 日本\u3000e\u0301 👩\u200d👧\n"},
		{"escape sequences", "\x1b[31mred\x1b]0;title\a\x7f\r\b", `\u001b[31mred\u001b]0;title\u0007\u007f\u000d\u0008`},
		{"those of one character", "\u009b31m\u0085", `\u009b31m\u0085`},
		{"text turned round", "\u202egnp.exe\u2066", `\u202egnp.exe\u2066`},
		{"invisible, in two halves", "a\U000e0041b", `a\udb40\udc41b`},
		{"not UTF-8", "a\xff\x9bb", "a\ufffd\ufffdb"},
		{"the replacement character", "\ufffd", "\ufffd"},
	} {
		t.Run(test.name, func(t *testing.T) {
			var out bytes.Buffer
			if n, err := (screen.Escaping(&out)).Write([]byte(test.text)); n != len(test.text) || err != nil {
				t.Errorf("Write returned %d, %v", n, err)
			}
			if out.String() != test.want {
				t.Errorf("%q was written as %q, want %q", test.text, out.String(), test.want)
			}
		})
	}
}

// Escaped JSON is still the same JSON.
func TestTerminalKeepsJSON(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := rapid.MapOf(rapid.String(), rapid.String()).Draw(t, "object")
		data, err := json.Marshal(want)
		if err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		if _, err := (screen.Escaping(&out)).Write(data); err != nil {
			t.Fatal(err)
		}
		var got map[string]string
		if err := json.Unmarshal(out.Bytes(), &got); err != nil {
			t.Fatalf("%v: %s", err, &out)
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("%q became %q", want, got)
		}
		if strings.ContainsFunc(out.String(), unicode.IsControl) {
			t.Fatalf("a control character was written: %q", &out)
		}
	})
}

func TestTerminalFails(t *testing.T) {
	if n, err := (screen.Escaping(brokenPipe{})).Write([]byte("x")); n != 0 || err == nil {
		t.Errorf("Write returned %d, %v, want the error of the terminal", n, err)
	}
}

// Only terminals get escapes: a file gets what a function returned.
func TestEscapesOnlyOnTerminal(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if w := screen.Safe(file); w != file {
		t.Errorf("a file is written to by a %T", w)
	}
	if runtime.GOOS != "linux" {
		t.Skip("only on Linux is /dev/ptmx itself a terminal")
	}
	device, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, os.ErrPermission) {
		t.Skip("there is no terminal: ", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	defer device.Close()
	if w := screen.Safe(device); w != (screen.Escaping(device)) {
		t.Errorf("a terminal is written to by a %T", w)
	}
}

// TestOnTerminal: neither results nor errors control the terminal.
func TestOnTerminal(t *testing.T) {
	testkit.Slow(t)
	script, err := exec.LookPath("script") // runs a command on a terminal of its own
	if err != nil || runtime.GOOS != "linux" {
		t.Skip("needs the script command of util-linux, as others have different flags: ", err)
	}
	const controls = "\x1b]0;title\a"
	url := startNode(t, func(register func(string, any, ...string)) {
		register("result", func() string { return controls })
		register("failure", func() error { return errors.New(controls) })
	})
	binary := build(t)
	for fun, want := range map[string]string{"result": `\u001b]0;title\u0007`, "failure": `error: \x1b]0;title\a`} {
		for _, output := range []string{"text", "json"} {
			line := fmt.Sprintf("%s call --url %s -o %s %s", binary, url, output, fun)
			got, _ := exec.CommandContext(t.Context(), script, "-qec", line, "/dev/null").CombinedOutput() // also returns the call's status
			out := string(got)
			escaped := strings.Contains(out, want) || output == "json" && strings.Contains(out, `\u001b]0;title\u0007`)
			if !escaped || strings.ContainsAny(out, "\x1b\a") {
				t.Errorf("%s as %s: the terminal got %q, want %s", fun, output, out, want)
			}
		}
	}
}
