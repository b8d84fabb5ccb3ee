package main

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
	"github.com/mpreg/mpreg/internal/testkit"
)

// The tests in this file provoke an error, then do what it suggests.

// suggested runs a command line that must fail, and returns the first group of pattern in its output.
func suggested(t *testing.T, pattern string, args ...string) string {
	t.Helper()
	got := execute(t.Context(), "", args...)
	match := regexp.MustCompile(pattern).FindStringSubmatch(got.out + got.err)
	if got.status == exitOK || match == nil {
		t.Fatalf("mpreg %q: %+v\nwant a failure that matches %s", args, got, pattern)
	}
	return match[1]
}

// serveUntilCleanup runs mpreg serve on a free port and returns its URL.
func serveUntilCleanup(t *testing.T, args ...string) string {
	t.Helper()
	url, stop := serve(t, append(args, "--port", "0")...)
	t.Cleanup(func() { stop() })
	return url
}

func TestTokenHash(t *testing.T) {
	t.Chdir(t.TempDir())
	made(t, "token", "a.token")
	t.Setenv("MPREG_URL", serveUntilCleanup(t, "--access", accessFile(t, map[string]string{"other": ""})))
	command := suggested(t, `must list the output of mpreg (.*)`, "call", "echo", "1", "--token-file", "a.token")
	if again := suggested(t, `; mpreg (.*) prints its hash`, "token", "a.token"); again != command {
		t.Errorf("the hints name %q and %q", command, again)
	}
	hash := strings.TrimSpace(made(t, strings.Fields(command)...))
	must(t, os.WriteFile("access.toml", []byte("[[caller]]\nname = 'a'\ncall = ['echo']\ntoken = '"+hash+"'"), 0o600))
	t.Setenv("MPREG_URL", serveUntilCleanup(t, "--access", "access.toml"))
	flag := suggested(t, `provide a token with (\S+),`, "call", "echo", "1")
	expect(t, exitOK, "1", "call", "echo", "1", flag, "a.token")
	if got := decoded[map[string]string](t, "token", "--hash", "a.token"); len(got) != 1 || got["hash"] != hash {
		t.Errorf("got %v, want only the hash %s", got, hash)
	}

	must(t, os.WriteFile("two", []byte("\ufeff# rotating\r\nnew \r\n\r\nold"), 0o600))
	if got, want := made(t, "token", "--hash", "two"), hashOf("new")+"\n"+hashOf("old")+"\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	must(t, os.WriteFile("empty", nil, 0o600))
	expect(t, exitUsage, "contains no token", "token", "--hash", "empty")
	expect(t, exitUsage, "requires a token file", "token", "--hash")
	expect(t, exitUsage, "open missing", "token", "--hash", "missing")
}

func TestRestrictedCaller(t *testing.T) {
	file, err := access.Open(accessFile(t, map[string]string{"app": `call = ["add"]`, "ops": `call = ["mpreg.peers"]`, "idle": ""}))
	must(t, err)
	t.Setenv("MPREG_URL", startNode(t, func(register func(string, any, ...string)) {
		register("add", func(a, b int) int { return a + b }, "gpu")
		register("hidden", func() {})
	}, file.Options(slog.New(slog.DiscardHandler))...))
	t.Setenv("MPREG_TOKEN", "app")
	describe := suggested(t, `mpreg (.*) shows its signature`, "call", "add", "1")
	list := suggested(t, `mpreg (.*) lists the available`, "call", "add", "1", "2", "--at", "tpu")
	for _, command := range []string{describe, list, list + " --all"} {
		got := made(t, strings.Fields(command)...)
		if !strings.Contains(got, "(int, int) int") || strings.Contains(got, "hidden") || strings.Contains(got, "node-1") {
			t.Errorf("mpreg %s printed:\n%s", command, got)
		}
	}
	expect(t, exitOK, "3", "call", "add", "1", "2", "--at", "gpu")
	expect(t, exitNotExecuted, `"app" may not call "hidden"`, "describe", "hidden")
	expect(t, exitNotExecuted, `"ops" may not call "hidden"`, "describe", "hidden", "--token", "ops") // mpreg.peers runs
	expect(t, exitOK, "no function that this caller may call", "functions", "--token", "idle")
	expect(t, exitOK, "authenticated; this caller may not call mpreg.status", "doctor")
	expect(t, exitNotExecuted, "FAILED", "doctor", "--token", "wrong")
}

func TestClientCertificateHint(t *testing.T) {
	t.Chdir(t.TempDir())
	made(t, "cert")
	made(t, "token", "a.token")
	url := serveUntilCleanup(t, "--tls-cert", "node.pem", "--tls-key", "node-key.pem", "--tls-client-ca", "ca.pem", "--token-file", "a.token")
	call := []string{"call", "echo", "hi", "--url", url, "--ca", "ca.pem", "--token-file", "a.token"}
	made(t, "cert", "--client", "--dir", "other", "me")
	expect(t, exitNotExecuted, "--tls-client-ca issued other/me.pem", append(call, "--tls-cert", "other/me.pem", "--tls-key", "other/me-key.pem")...)
	made(t, strings.Fields(suggested(t, `--tls-cert and --tls-key; mpreg (.*) creates one`, call...))...)
	expect(t, exitOK, "hi", append(call, "--tls-cert", "NAME.pem", "--tls-key", "NAME-key.pem")...)
}

func TestURLSuggestion(t *testing.T) {
	testkit.Slow(t)
	t.Chdir(t.TempDir())
	made(t, "cert")
	for url, flags := range map[string][]string{
		serveUntilCleanup(t): nil,
		serveUntilCleanup(t, "--tls-cert", "node.pem", "--tls-key", "node-key.pem"): {"--ca", "ca.pem"},
	} {
		port := url[strings.LastIndex(url, ":")+1:]
		for _, typed := range []string{port, "localhost:" + port} {
			for pattern, command := range map[string][]string{
				`error: invalid node URL \S+ use (\S+)`: {"call", "echo", "1"},
				`FAILED +URL .* use (wss?://[\w.:]+)`:   {"doctor"},
			} {
				command = append(command, flags...)
				made(t, append(command, "--url", suggested(t, pattern, append(command, "--url", typed)...))...)
			}
		}
	}
}

func TestKeywordHint(t *testing.T) {
	type options struct {
		Rate  float64 `json:"rate"`
		Years int     `json:"years"`
	}
	t.Setenv("MPREG_URL", startNode(t, func(register func(string, any, ...string)) {
		register("grow", func(amount float64, o options) float64 { return amount * o.Rate })
		register("add", func(a, b int) int { return a + b })
	}))
	for _, keywords := range [][]string{{"rate=0.5"}, {"rate=0.5", "years=2"}} {
		flags := suggested(t, `as flags: (.*)`, append([]string{"call", "grow", "100"}, keywords...)...)
		expect(t, exitOK, "50", append([]string{"call", "grow", "100"}, strings.Fields(flags)...)...)
	}
	for _, args := range [][]string{{"add", "1", "b=2"}, {"grow", "100", "0.5"}, {"grow", "amount=100"}} {
		expect(t, exitNotExecuted, "shows its signature", append([]string{"call"}, args...)...)
	}
}

func TestStoppedNodeHint(t *testing.T) {
	entry := startNode(t, nil)
	t.Setenv("MPREG_URL", entry)
	_, stop := serve(t, "--port", "0", "--name", "gone", "--peers", entry)
	testkit.Eventually(t, "two nodes", func() bool { return execute(t.Context(), "", "call", "echos", "--node", "gone").status == exitOK })
	expect(t, exitNotExecuted, "Adding an access file to a secured cluster", "drain", "gone")
	stop()
	testkit.Eventually(t, "the hint", func() bool { // until the connection closes, the node rejects the call itself
		return strings.Contains(execute(t.Context(), "", "call", "echo", "hi", "--node", "gone").err, "omit --node")
	})
	expect(t, exitOK, "left", suggested(t, `omit --node; mpreg (.*) lists`, "call", "echo", "hi", "--node", "gone"))
	expect(t, exitOK, "hi", "call", "echo", "hi")
}

func TestFailureDetails(t *testing.T) {
	t.Setenv("MPREG_URL", startNode(t, func(register func(string, any, ...string)) {
		register("div", func() error { return errors.New("division by zero") }, "cpu")
		for outer, inner := range map[string]string{"outer": "middle", "middle": "div"} {
			register(outer, func(ctx context.Context) error {
				_, err := mpreg.FromContext(ctx).Call(ctx, inner)
				return err
			})
		}
	}))
	expect(t, exitFailed, "  cause     middle on node node-1: division by zero\n            div on node node-1: division by zero\n", "call", "outer")
	expect(t, exitFailed, `"cause":{"code":`, "call", "outer", "-o", "json")
	expect(t, exitNotExecuted, "  executed      no\n  closest_offer [\"cpu\"]\n  missing_locs  [\"gpu\"]\n  no_provider   true\n  hint          mpreg", "call", "div", "--loc", "gpu")
	for want, cause := range map[string]any{
		`{"disk":1}`:         map[string]any{"disk": 1},
		`f: full {"disk":1}`: map[string]any{"message": "full", "details": map[string]any{"function": "f", "disk": 1}},
	} {
		if got := detail("cause", cause); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestWording(t *testing.T) {
	t.Setenv("MPREG_URL", startNode(t, nil))
	for _, test := range []struct{ command, want string }{
		{"doctor", "ok version " + version() + "; CLI version: " + version()},
		{"ping -c 1", "1 call to node-1, 1 succeeded, 0% lost"},
		{"bench -c 1", "1 call to echos"},
		{"help", "access check denied the call, a call of bench failed,"},
		{"help call", "within 2s. [default: none]"},
		{"help call", "system roots. [$MPREG_CA, $MPREG_TLS_CA]"},
		{"help ping", "within 2s. [default: 5s]"},
		{"help peers", "AGE is the time since"},
	} {
		if got := made(t, strings.Fields(test.command)...); !strings.Contains(strings.Join(strings.Fields(got), " "), test.want) {
			t.Errorf("mpreg %s does not print %q:\n%s", test.command, test.want, got)
		}
	}
}

func TestHistogramLabelsDiffer(t *testing.T) {
	result := benchResult{Histogram: []bucket{{1.01, 1}, {1.03, 2}, {1.08, 0}, {1.12, 4}}}
	text := screen.PlainPicture(result.picture())
	if !regexp.MustCompile(`CALLS\n1.0ms +3 +▆+\n1.1ms +4 +▆+$`).MatchString(text) || result.Histogram[0].Calls != 1 {
		t.Errorf("buckets %v, text:\n%s", result.Histogram, text)
	}
}
