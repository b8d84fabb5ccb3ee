// Mpreg runs a node, calls functions, executes call graphs and inspects a cluster.
//
// Usage:
//
//	mpreg <command> [flags]
//
// Run "mpreg --help" for the list of commands, and "mpreg <command> --help" for a
// command's flags and examples.
//
// The exit status is:
//
//	0      success, including a node that shut down gracefully
//	1      the call failed and a function may have run, the node failed,
//	       mpreg access check denied the call, a call of mpreg bench failed,
//	       or mpreg check found a breaking change
//	2      invalid command line, file or configuration
//	3      the call failed and no function ran, a check of mpreg doctor failed,
//	       or mpreg check could not reach a node
//	128+n  interrupted by signal n
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
)

func main() {
	ctx, cancel := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) { // nohup has it ignored
		signal.Notify(signals, syscall.SIGHUP)
	}
	go interrupt(signals, cancel, os.Exit) // runs until the process ends
	std := stdio{
		in: os.Stdin, out: screen.Safe(os.Stdout), err: screen.Safe(os.Stderr),
		outDisplay: screen.DisplayOf(os.Stdout), errDisplay: screen.DisplayOf(os.Stderr),
	}
	os.Exit(reapOrphansDuring(func() int { return run(ctx, os.Args[1:], std) }))
}

// together is the time in which several signals are one wish to end: "timeout", for example, sends one to the
// process and one to its group.
const together = time.Second

// interrupt cancels the context at the first signal, so that the work ends
// gently. A later signal ends the process at once, without waiting for a
// drain.
func interrupt(signals <-chan os.Signal, cancel context.CancelCauseFunc, exit func(int)) {
	cancel(interrupted{<-signals})
	first := time.Now()
	for s := range signals {
		if time.Since(first) >= together {
			exit(interrupted{s}.status())
			return
		}
	}
}
