package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
	"github.com/mpreg/mpreg/internal/testkit"
)

// startInputNode starts a node whose function "drain" reports how its input ended.
func startInputNode(t *testing.T) (url string, drained <-chan error) {
	t.Helper()
	ended := make(chan error, 1)
	return startNode(t, func(register func(string, any, ...string)) {
		register("join", func(a string, body io.Reader, more ...string) (string, error) {
			text, err := io.ReadAll(body)
			return fmt.Sprint(a, " ", string(text), " ", more), err
		})
		register("double", func(in iter.Seq2[int64, error]) iter.Seq2[int64, error] {
			return func(yield func(int64, error) bool) {
				for n, err := range in {
					if !yield(2*n, err) {
						return
					}
				}
			}
		})
		register("drain", func(body io.Reader) {
			_, err := io.ReadAll(body)
			ended <- err
		})
	}), ended
}

func TestCallInput(t *testing.T) {
	url, _ := startInputNode(t)
	dir := t.TempDir()
	file := filepath.Join(dir, "a file")
	if err := os.WriteFile(file, []byte("stored"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		args   []string
		stdin  string
		status int
		want   string // all of the output, or a part of the error
	}{
		{[]string{"join", "a", "--input", file}, "", exitOK, "a stored []\n"},
		{[]string{"join", "a", "-", "b", "--input", "-"}, "piped", exitOK, "a piped [b]\n"},
		{[]string{"join", "a", "data/report1"}, "", exitUsage, "stream a file with --input"},
		{[]string{"join", "a", "report.pdf"}, "", exitNotExecuted, "as io.Reader: want bytes"},
		{[]string{"join", "test", `"aGk="`}, "", exitOK, "test hi []\n"},
		{[]string{"echo", "-"}, "", exitOK, "-\n"},
		{[]string{"double", "--items=-", "--stream"}, "\ufeff1\r\n\n9007199254740993", exitOK, "2\n18014398509481986\n"},
		{[]string{"double", "--items=-", "--stream"}, saved("1\r\n2\r\n")["UTF-16"], exitOK, "2\n4\n"},
		{[]string{"double", "--items", "-", "-o", "json"}, "", exitOK, "[]\n"},
		{[]string{"double", "--items", "-"}, "1\n\nx\n", exitFailed, "line 3 of standard input is not a JSON value"},
		{[]string{"echo", "--input", file}, "", exitNotExecuted, "takes none there"},
		{[]string{"join", "-", "-", "--input", file}, "", exitUsage, "only one argument can be -"},
		{[]string{"drain", "--input", file, "--items", file}, "", exitUsage, "--input and --items"},
		{[]string{"drain", "--input", dir}, "", exitUsage, "is a directory"},
		{[]string{"drain", "--input", ""}, "", exitUsage, "reading the input stream"},
	} {
		got := execute(t.Context(), test.stdin, append([]string{"call", "--url", url}, test.args...)...)
		if got != (outcome{exitOK, test.want, ""}) && (test.status == exitOK || !strings.Contains(got.err, test.want)) || got.status != test.status {
			t.Errorf("%q: got %+v, want status %d and %q", test.args, got, test.status, test.want)
		}
	}
	if got := execute(t.Context(), "", "complete", "call", "f", "--i"); !strings.Contains(got.out, "--input\t") || !strings.Contains(got.out, "--items\t") {
		t.Errorf("completions: %q", got.out)
	}
}

func TestCallInputFails(t *testing.T) {
	url, drained := startInputNode(t)
	ctx, interrupt := context.WithCancelCause(t.Context())
	defer interrupt(nil)
	for _, test := range []struct {
		end    io.Reader
		status int
	}{
		{iotest.ErrReader(errors.New("disk failed")), exitFailed},
		{readerFunc(func([]byte) (int, error) { // Ctrl-C also closes the pipe
			interrupt(interrupted{syscall.SIGINT})
			return 0, io.EOF
		}), 130},
	} {
		var out, problems bytes.Buffer
		std := stdio{in: io.MultiReader(strings.NewReader("start"), test.end), out: &out, err: &problems}
		status := run(ctx, []string{"call", "drain", "--input", "-", "--url", url}, std)
		if err := <-drained; err == nil || status != test.status || out.Len() > 0 {
			t.Errorf("the function saw %v; status %d, want %d; output: %s%s", err, status, test.status, &out, &problems)
		}
	}
}

func TestInputProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var terminal bytes.Buffer
		input := &inputFile{name: "a.bin", size: 4 << 20}
		input.read.Store(1 << 20)
		progress := showProgress(displayIn(&terminal), input)
		testkit.Pass(150 * time.Millisecond)
		fmt.Fprintln(progress.above(&terminal), "item")
		input.read.Store(8 << 20)
		testkit.Pass(100 * time.Millisecond)
		progress.stop()
		want := "<25%, 1.0 MiB of 4.0 MiB, 10.0 MiB/s  a.bin<item\n<8.0 MiB, 40.0 MiB/s  a.bin<"
		if got := strings.ReplaceAll(terminal.String(), "\r"+screen.EraseLine, "<"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
