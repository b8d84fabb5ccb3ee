package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"go.uber.org/goleak"

	"github.com/alecthomas/kong"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestMain(m *testing.M) {
	testkit.RunChild()
	testkit.OverlapWaits()
	var err error
	binaryDir, err = os.MkdirTemp("", "mpreg-test-")
	if err != nil {
		panic(err)
	}
	testkit.Main(m, goleak.Cleanup(func(status int) {
		_ = os.RemoveAll(binaryDir)
		os.Exit(status)
	}))
}

// outcome is the exit status and the output of a command line.
type outcome struct {
	status   int
	out, err string
}

// execute runs a command line to its end.
func execute(ctx context.Context, stdin string, args ...string) outcome {
	var out, err bytes.Buffer
	status := run(ctx, args, stdio{in: strings.NewReader(stdin), out: &out, err: &err})
	return outcome{status, out.String(), err.String()}
}

// startNode serves until the test ends, and returns the URL. The node has its
// own functions and those that offer registers.
func startNode(t *testing.T, offer func(register func(name string, fn any, locs ...string)), opts ...mpreg.ServerOption) string {
	t.Helper()
	opts = append(opts, mpreg.WithLogger(slog.New(slog.DiscardHandler)))
	server, err := mpreg.NewServer(mpreg.Config{Name: "node-1"}, opts...)
	if err != nil {
		t.Fatal(err)
	}
	if offer != nil {
		offer(func(name string, fn any, locs ...string) {
			if err := server.Register(name, fn, locs...); err != nil {
				t.Fatal(err)
			}
		})
	}
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- server.Serve(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-served; err != nil {
			t.Errorf("Serve: %v", err)
		}
	})
	if err := server.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	return server.URL()
}

// TestInterrupt checks that the first signal ends the work gently, and that only one which comes later ends
// the process: some programs send each signal twice.
func TestInterrupt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancelCause(t.Context())
		signals, exited := make(chan os.Signal, 2), make(chan int, 1)
		go interrupt(signals, cancel, func(status int) { exited <- status })
		signals <- syscall.SIGTERM
		signals <- syscall.SIGTERM
		<-ctx.Done()
		if want := (interrupted{syscall.SIGTERM}); !errors.Is(context.Cause(ctx), want) {
			t.Errorf("the cause is %v, want %v", context.Cause(ctx), want)
		}
		testkit.Pass(together)
		if len(exited) > 0 {
			t.Fatalf("two signals at once ended the process with status %d", <-exited)
		}
		signals <- os.Interrupt
		if status, want := <-exited, 128+int(syscall.SIGINT); status != want {
			t.Errorf("the later signal ended the process with status %d, want %d", status, want)
		}
	})
}

func TestUsageErrors(t *testing.T) {
	for _, test := range []struct {
		name string
		args []string
		want string // what standard error begins with
	}{
		{"nothing", nil, `mpreg: expected one of "serve", "call", "run", "peers", "functions", ...`},
		{"unknown command", []string{"cal"}, `mpreg: unexpected argument cal, did you mean "call"?`},
		{"no function", []string{"call"}, "mpreg: missing function name\n"},
		{"an empty function", []string{"call", "", "1"}, "mpreg: function name is empty; check for an unset shell variable\n"},
		{"an empty function to describe", []string{"describe", ""}, "mpreg: function name is empty; check for an unset shell variable\n"},
		{"an empty loc", []string{"call", "echo", "1", "--loc", ""}, "mpreg: --loc must not be empty; "},
		{"negative fraction as a timeout", []string{"call", "echo", "--timeout", "-.5s"}, "mpreg: --timeout: invalid duration -.5s: must not be negative\n"},
		{"unknown flag", []string{"call", "echo", "--lock", "x"}, `mpreg: unknown flag --lock`},
		{"keyword without a value", []string{"call", "echo", "--kw", "lr"}, `mpreg: --kw lr: expected name=value`},
		{"keyword without a name", []string{"call", "echo", "--kw", "=1"}, `mpreg: --kw =1: expected name=value`},
		{"keyword twice", []string{"call", "echo", "--kw", "lr=1", "--kw", "lr=2"}, `mpreg: --kw lr: duplicate keyword`},
		{"negative timeout", []string{"call", "echo", "--timeout=-1s"}, "mpreg: --timeout: invalid duration -1s: must not be negative\n"},
		{"negative timeout apart", []string{"call", "echo", "--timeout", "-1s"}, "mpreg: --timeout: invalid duration -1s: must not be negative\n"},
		{"negative timeout of a graph", []string{"run", "--timeout", "-1m30s", "-"}, "mpreg: --timeout: invalid duration -1m30s: must not be negative\n"},
		{"negative number as a timeout", []string{"call", "--timeout", "-1", "echo"}, `mpreg: --timeout: invalid duration "-1": expected a value such as 1.5s or 2m`},
		{"no duration", []string{"call", "echo", "--timeout", "soon"}, `mpreg: --timeout: invalid duration "soon": expected a value such as 1.5s or 2m`},
		{"too many files", []string{"run", "a.json", "-1"}, "mpreg: unexpected argument -1\n"},
		{"unknown output", []string{"call", "echo", "-o", "xml"}, `mpreg: --output must be one of "text","json" but got "xml"`},
		{"no file", []string{"run", "testdata/missing.json"}, `mpreg: reading the request: open testdata/missing.json: `},
		{"no port", []string{"serve", "--port", "http"}, `mpreg: --port: invalid port "http": expected a number such as 6747`},
		{"port too large", []string{"serve", "--port", "65536"}, `mpreg: --port: invalid port 65536: must be between 0 and 65535`},
		{"nothing to describe", []string{"describe"}, "mpreg: missing function name\n"},
		{"negative timeout of a listing", []string{"peers", "--timeout", "-1s"}, "mpreg: --timeout: invalid duration -1s: must not be negative\n"},
		{"an argument too many", []string{"status", "first"}, "mpreg: unexpected argument first\n"},
		{"no host", []string{"serve", "--host", "a_b"}, `mpreg: --host: invalid listen address "a_b"`},
		{"no name", []string{"serve", "--name", strings.Repeat("n", 257)}, `mpreg: --name: nnn`},
		{"no cluster", []string{"serve", "--cluster-id", strings.Repeat("c", 257)}, `mpreg: --cluster-id: ccc`},
		{"no loc", []string{"serve", "--resources", "gpu," + strings.Repeat("r", 257)}, `mpreg: --resources[1]: rrr`},
		{"no peer", []string{"serve", "--peers", "ws://a,b"}, `mpreg: --peers[1]: invalid node URL "b"`},
		{"no advertised URL", []string{"serve", "--advertise", "ws://a,http://b"}, `mpreg: --advertise[1]: invalid node URL "http://b"`},
		{"advertised and unreachable", []string{"serve", "--advertise", "ws://a", "--unreachable"}, `mpreg: --advertise and --unreachable can't be used together`},
		{"no log level", []string{"serve", "--log-level", "loud"}, `mpreg: --log-level: invalid log level "loud": expected debug, info, warn or error`},
	} {
		t.Run(test.name, func(t *testing.T) {
			got := execute(t.Context(), "", test.args...)
			if got.status != exitUsage || got.out != "" || !strings.HasPrefix(got.err, test.want) {
				t.Errorf("mpreg %q: status %d, printed %q and\n%s\nwant status %d and an error that begins with\n%s",
					test.args, got.status, got.out, got.err, exitUsage, test.want)
			}
		})
	}
}

func TestHelp(t *testing.T) {
	for _, args := range [][]string{{"--help"}, {"help"}, {"help", "call"}, {"call", "--help"}, {"run", "-h"}, {"peers", "--help"}, {"functions", "--help"}, {"describe", "--help"}, {"status", "--help"}, {"ping", "--help"}, {"completion", "--help"}, {"watch", "--help"}, {"doctor", "--help"}, {"serve", "--help"}} {
		got := execute(t.Context(), "", args...)
		if got.status != exitOK || !strings.HasPrefix(got.out, "Usage: mpreg") || got.err != "" {
			t.Errorf("mpreg %q: %+v", args, got)
		}
	}
}

// brokenPipe is a pipe whose reader has gone.
type brokenPipe struct{}

func (brokenPipe) Write([]byte) (int, error) { return 0, errors.New("broken pipe") }

// TestEveryCommand: the help of each command has an example, each example is a valid command line, and programs
// can have JSON.
func TestEveryCommand(t *testing.T) {
	std := stdio{out: io.Discard, err: io.Discard}
	line, err := parse(t.Context(), []string{"complete"}, std)
	if err != nil {
		t.Fatal(err)
	}
	example := regexp.MustCompile(`(?m)^  mpreg ([^|>#\n]*)`)
	for _, command := range line.Model.Leaves(true) {
		examples := example.FindAllStringSubmatch(command.Detail, -1)
		if len(examples) == 0 {
			t.Errorf("the help of %s has no example", command.Path())
		}
		for _, match := range examples {
			if _, err := parse(t.Context(), strings.Fields(match[1]), std); err != nil && !strings.Contains(err.Error(), "unknown context") {
				t.Errorf("%s: %v", match[0], err)
			}
		}
		if command.Name != "completion" && !slices.ContainsFunc(command.Flags, func(f *kong.Flag) bool { return f.Short == 'o' }) {
			t.Errorf("%s has no -o", command.Path())
		}
	}
}

// decoded runs a command line that has to succeed, with -o json, and decodes its output.
func decoded[T any](t *testing.T, args ...string) (v T) {
	t.Helper()
	got := execute(t.Context(), "", append(args, "-o", "json")...)
	if err := json.Unmarshal([]byte(got.out), &v); err != nil || got.status != exitOK {
		t.Fatalf("mpreg %q: %v: %+v", args, err, got)
	}
	return v
}

// expect runs a command line that has to end with a status, and to say something in either output.
func expect(t *testing.T, status int, text string, args ...string) {
	t.Helper()
	if got := execute(t.Context(), "", args...); got.status != status || !strings.Contains(got.out+got.err, text) {
		t.Errorf("mpreg %q: %+v\nwant status %d and %q", args, got, status, text)
	}
}

func TestJSONWithoutNode(t *testing.T) {
	t.Chdir(t.TempDir())
	token := decoded[map[string]string](t, "token")
	if want := fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(token["token"]))); token["hash"] != want {
		t.Errorf("token: %v, want the hash %s", token, want)
	}
	if got := decoded[map[string]string](t, "cert", "db1"); got["MPREG_TLS_KEY"] != "db1-key.pem" {
		t.Errorf("cert: %v", got)
	}
	if got := decoded[map[string]any](t, "version"); got["go"] != runtime.Version() {
		t.Errorf("version: %v", got)
	}
	file := accessFile(t, map[string]string{"a": `call = ["f"]`})
	expect(t, exitOK, `{"allowed":true,`, "access", "check", file, "--as", "a", "f", "-o", "json")
	expect(t, exitFailed, `{"allowed":false,`, "access", "check", file, "--as", "a", "g", "-o", "json")
}
