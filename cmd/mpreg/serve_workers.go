package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mpreg/mpreg"
)

// workerFlags describe the worker processes that mpreg serve supervises.
type workerFlags struct {
	Workers            *int     `placeholder:"N" help:"Number of worker processes to run. [default: 1]"`
	WorkerLocs         []string `placeholder:"LOC" help:"Comma-separated locs (labels) to add to the functions of the worker processes."`
	ReplaceTimeout     timeout  `default:"10m" placeholder:"TIME" help:"Time limit for replacing all worker processes after SIGUSR2; 0s for none. [default: ${default}]"`
	StuckWorkerTimeout *timeout `placeholder:"TIME" help:"Replace a worker process if calls that were canceled this long ago hold all slots of one of its functions. [default: off; $$MPREG_STUCK_WORKER_TIMEOUT]"`
	Command            []string `arg:"" optional:"" passthrough:"partial" help:"After --, a worker program and its arguments."`
}

// command returns the worker's command line, or nil if there is none. It requires --, so that a
// stray word, as in "--pprof true", is never run as a program.
func (f *workerFlags) command() ([]string, error) {
	const example = "mpreg serve -- python3 worker.py"
	switch {
	case len(f.Command) > 0 && f.Command[0] != "--":
		return nil, fmt.Errorf("unexpected argument %s; to run a worker, put its command after --, as in: %s", f.Command[0], example)
	case f.Workers != nil && *f.Workers < 1:
		return nil, fmt.Errorf("invalid --workers %d: expected at least 1", *f.Workers)
	case len(f.Command) > 1:
		return f.Command[1:], findProgram(f.Command[1])
	case f.Workers != nil || f.WorkerLocs != nil:
		return nil, errors.New("--workers and --worker-locs need a command after --, as in: " + example)
	}
	return nil, nil
}

// findProgram rejects a program that cannot be started, which the node would retry forever.
func findProgram(name string) error {
	path, err := exec.LookPath(name)
	if runtime.GOOS == "windows" && isScript(path) { // there, LookPath accepts any file that has an extension
		return fmt.Errorf("cannot run worker program %q: it is a script; name its interpreter first, as in: -- python worker.py", name)
	}
	if err == nil {
		return nil
	}
	advice := "give the program and each argument as a separate word, as in: -- python3 worker.py"
	if errors.Is(err, fs.ErrPermission) {
		advice = "make it executable, or name its interpreter first"
	}
	return fmt.Errorf("cannot run worker program %q: %w; %s", name, errors.Unwrap(err), advice)
}

// isScript reports whether a file is the source of a Python or JavaScript program.
func isScript(path string) bool {
	return slices.Contains([]string{".py", ".js", ".mjs", ".cjs", ".ts"}, strings.ToLower(filepath.Ext(path)))
}

// supervise makes server run the worker processes, if there is a command.
func (f *workerFlags) supervise(ctx context.Context, server *mpreg.Server) error {
	words, err := f.command()
	if err != nil || words == nil {
		return err
	}
	count := 1
	override(&count, f.Workers)
	var locs []string
	overrideList(&locs, f.WorkerLocs)
	ctx = context.WithoutCancel(ctx) // the workers must outlast the signal that starts the drain
	dir, _ := os.Getwd()             // as the shell has named it, so that a symbolic link is followed anew
	command := func() *exec.Cmd {
		cmd := exec.CommandContext(ctx, words[0], words[1:]...) //nolint:gosec // the operator's own command line
		if _, err := os.Stat(dir); err == nil {                 // it may have been renamed
			cmd.Dir = dir
		}
		return cmd
	}
	if err := server.Supervise(count, command, locs...); err != nil {
		return fmt.Errorf("--worker-locs: %w", errors.Unwrap(err)) // the other arguments are valid
	}
	return nil
}

var errSuperseded = errors.New("another signal has restarted the replacement")

// replaceOnSignal replaces the worker processes at each SIGUSR2, until stop is called. A signal during a replacement
// starts it again, because that may be waiting for code that has since been repaired.
func (f *workerFlags) replaceOnSignal(ctx context.Context, server *mpreg.Server, log *slog.Logger) (stop func()) {
	signals := make(chan os.Signal, 1)
	notifyReplace(signals)
	var running sync.WaitGroup
	running.Go(func() {
		supersede := func() {}
		for range signals {
			supersede()
			attempt, cancel := context.WithCancelCause(ctx)
			supersede = func() { cancel(errSuperseded) }
			running.Go(func() {
				defer cancel(nil)
				f.replace(attempt, server, log)
			})
		}
	})
	return func() {
		signal.Stop(signals)
		close(signals)
		running.Wait()
	}
}

// replace replaces the worker processes once, and logs a failure.
func (f *workerFlags) replace(ctx context.Context, server *mpreg.Server, log *slog.Logger) {
	if limit := time.Duration(f.ReplaceTimeout); limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, limit, fmt.Errorf("--replace-timeout of %v exceeded", limit))
		defer cancel()
	}
	switch err := server.ReplaceWorkers(ctx); {
	case errors.Is(err, errSuperseded):
		log.Info("replacement of worker processes starts again")
	case err != nil:
		log.Error("replacement of worker processes failed", "err", errors.Unwrap(err))
	}
}
