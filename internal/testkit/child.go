package testkit

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

const childFlag = "-testkit.child"

// ChildArgs returns a command line that runs the test binary as a child process. It replaces a shell script, which
// Windows could not run. The package's TestMain must call [Main]. The child performs these steps in order:
//
//	echo TEXT    prints a line, in which $NAME is an environment variable and $$ is the process ID
//	save DIR     writes MPREG_URL and MPREG_TOKEN to a new file in DIR whose name begins with "key"
//	watch DIR    from then on, exits with status 0 once DIR has a file named after the process ID
//	wait         waits for the end of the standard input
//	hang         waits until it is killed
//	fail         exits with status 1
//	args         prints the remaining arguments, each between < and >, instead of performing them
func ChildArgs(steps ...string) []string {
	program, err := os.Executable()
	if err != nil {
		panic(err)
	}
	return append([]string{program, childFlag}, steps...)
}

// Child returns the command of [ChildArgs], which is killed when ctx is done.
func Child(ctx context.Context, steps ...string) *exec.Cmd {
	args := ChildArgs(steps...)
	return exec.CommandContext(ctx, args[0], args[1:]...) //nolint:gosec // the test binary
}

// RunChild performs the steps of [ChildArgs] and exits, if this process is such a child. [Main] calls it. A TestMain
// that creates files calls it earlier.
//
//nolint:revive // it is the main function of the child
func RunChild() {
	if len(os.Args) < 2 || os.Args[1] != childFlag {
		return
	}
	steps := os.Args[2:]
	pid := strconv.Itoa(os.Getpid())
	for i, step := range steps {
		var err error
		switch verb, operand, _ := strings.Cut(step, " "); verb {
		case "echo":
			_, err = os.Stdout.WriteString(os.ExpandEnv(strings.ReplaceAll(operand, "$$", pid)) + "\n")
		case "save":
			err = saveCredentials(operand, pid)
		case "watch":
			go exitOnFile(filepath.Join(operand, pid))
		case "wait":
			_, err = io.Copy(io.Discard, os.Stdin)
		case "hang":
			Delay(time.Hour)
		case "fail":
			os.Exit(1)
		case "args":
			_, _ = os.Stdout.WriteString("<" + strings.Join(steps[i+1:], "><") + ">\n")
			os.Exit(0)
		default:
			panic("unknown step: " + step)
		}
		if err != nil {
			panic(err)
		}
	}
	os.Exit(0)
}

// saveCredentials renames its file into place, so that the test never reads a part of it.
func saveCredentials(dir, pid string) error {
	partial := filepath.Join(dir, "new"+pid)
	if err := os.WriteFile(partial, []byte(os.ExpandEnv("$MPREG_URL $MPREG_TOKEN")), 0o600); err != nil {
		return err
	}
	return os.Rename(partial, filepath.Join(dir, "key"+pid))
}

func exitOnFile(name string) {
	for range time.Tick(10 * time.Millisecond) {
		if _, err := os.Stat(name); err == nil {
			os.Exit(0) //nolint:revive // only a child runs it
		}
	}
}
