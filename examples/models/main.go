// Models calls scikit-learn models from Go.
//
// A node supervises two model.py worker processes. Each trains one model on
// handwritten digits and one on wines, and registers both as the function
// predict, with the dataset name as the loc (label). The program sends each
// model its held-out test rows, one row per call, and counts the correct
// predictions.
//
//	go run ./examples/models    # from the repository root; needs python3-sklearn and python3-websockets
//
// With 8 callers, on 2 cores shared with other programs, it reports:
//
//	digits: 437 of 450 correct, 970 calls/s
//	wine:   45 of 45 correct, 1,301 calls/s
//
// Both datasets ship with scikit-learn and come from the UCI Machine Learning
// Repository: the digits from E. Alpaydin and C. Kaynak, the wines from
// M. Forina and others.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/mpreg/mpreg"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "models:", err)
		os.Exit(1)
	}
}

const (
	python      = "/usr/bin/python3" // the one that sees Debian's packages
	processes   = 2
	callers     = 8           // concurrent calls
	callTimeout = time.Minute // includes the time to train the models
)

// question is a test row and its correct class.
type question struct {
	Row   []float64 `json:"row"`
	Class int       `json:"class"`
}

func run(ctx context.Context, stdout io.Writer) (err error) {
	script, err := script()
	if err != nil {
		return err
	}
	if err := checkModules(ctx, "sklearn", "websockets"); err != nil {
		return err
	}
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	node, err := mpreg.NewServer(mpreg.Config{}, mpreg.WithLogger(log))
	if err != nil {
		return err
	}
	err = node.Supervise(processes, func() *exec.Cmd {
		return exec.CommandContext(context.WithoutCancel(ctx), python, script) //nolint:gosec // the example's own script
	})
	if err != nil {
		return err
	}
	serving, stop := context.WithCancel(ctx)
	served := make(chan error, 1)
	go func() { served <- node.Serve(serving) }()
	defer func() {
		stop()
		err = errors.Join(err, <-served)
	}()
	for _, dataset := range []string{"digits", "wine"} {
		if err := examine(ctx, stdout, node, dataset); err != nil {
			return err
		}
	}
	return nil
}

// examine classifies a dataset's test rows and prints the accuracy and call
// rate.
func examine(ctx context.Context, stdout io.Writer, node *mpreg.Server, dataset string) error {
	if err := node.Ready(ctx); err != nil {
		return err
	}
	model := node.Client().With(mpreg.At(dataset), mpreg.WaitForRoute(), mpreg.Timeout(callTimeout))
	var exam []question
	for q, err := range mpreg.Stream[question](ctx, model, "exam") {
		if err != nil {
			return err
		}
		exam = append(exam, q)
	}
	begun := time.Now()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var next, right atomic.Int64
	var running sync.WaitGroup
	for range callers {
		running.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(exam)); i = next.Add(1) - 1 {
				classes, err := mpreg.Call[[1]int](ctx, model, "predict", [][]float64{exam[i].Row})
				if err != nil {
					fail(err)
					return
				}
				if classes[0] == exam[i].Class {
					right.Add(1)
				}
			}
		})
	}
	running.Wait()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	took := time.Since(begun)
	fmt.Fprintf(stdout, "%-7s %d of %d correct, %.0f calls/s\n", dataset+":", right.Load(), len(exam), float64(len(exam))/took.Seconds())
	return nil
}

// checkModules returns an error that names what is missing if Python lacks any of the modules. Without
// it, the node would restart its workers until the first call times out.
func checkModules(ctx context.Context, modules ...string) error {
	const program = "import importlib.util as u, sys; print(*(m for m in sys.argv[1:] if not u.find_spec(m)))"
	out, err := exec.CommandContext(ctx, python, append([]string{"-c", program}, modules...)...).Output() //nolint:gosec // constants
	if err != nil {
		return fmt.Errorf("this example needs %s: %w", python, err)
	}
	if missing := strings.Fields(string(out)); len(missing) > 0 {
		return fmt.Errorf("%s lacks %s; on Debian or Ubuntu: apt install python3-%s",
			python, strings.Join(missing, " and "), strings.Join(missing, " python3-"))
	}
	return nil
}

// script returns the path of model.py, which is in this file's directory.
func script() (path string, err error) {
	for _, folder := range []string{".", filepath.Join("examples", "models")} {
		path, err = filepath.Abs(filepath.Join(folder, "model.py"))
		if err == nil {
			_, err = os.Stat(path)
		}
		if err == nil {
			return path, nil
		}
	}
	return "", errors.New("model.py not found: run \"go run ./examples/models\" from the repository root")
}
