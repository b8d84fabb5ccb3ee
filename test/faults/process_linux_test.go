package main

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestMemoryIsLimited(t *testing.T) {
	out, err := command(t.Context(), 100, "sh", "-c", "ulimit -d").Output()
	if got := strings.TrimSpace(string(out)); got != "102400" || err != nil {
		t.Errorf("got a limit of %q KiB and %v, want 102400", got, err)
	}
}

func TestOrphansAreKilled(t *testing.T) {
	input, release, err := os.Pipe()
	testkit.Must(t, err)
	defer input.Close()
	output, orphanOutput, err := os.Pipe()
	testkit.Must(t, err)
	defer output.Close()

	cmd := command(t.Context(), 0, "sh", "-c", "(read line <&3; echo alive) &")
	cmd.Stdout, cmd.ExtraFiles = orphanOutput, []*os.File{input}
	testkit.Must(t, cmd.Run())
	killSubprocesses(cmd)
	release.Close()
	orphanOutput.Close()
	if out, err := io.ReadAll(output); len(out) > 0 || err != nil {
		t.Errorf("the orphan printed %q, %v; want nothing", out, err)
	}
}

func TestTestThatFailsUnderTheLimitRunsWithout(t *testing.T) {
	testkit.Slow(t)
	enterTinyModule(t)
	writeFile(t, "count_test.go", `package tiny
import ("syscall"; "testing")
func TestCount(t *testing.T) {
	var limit syscall.Rlimit
	syscall.Getrlimit(syscall.RLIMIT_DATA, &limit)
	if Count(); calls != 1 || limit.Cur == 2048<<20 { t.Fail() }
}`)
	out, _ := runCommand(t, 0, "-v -tests . -run TestCount .")
	wantPart(t, out, "caught by TestCount of example.com/tiny: statement calls++")
}
