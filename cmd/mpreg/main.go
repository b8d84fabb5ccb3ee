// Command mpreg starts a node, calls functions, runs call graphs, and tells what
// a cluster consists of.
//
// Exit status: 0 if all went well; 1 if a node failed, or a call whose function
// may have run; 2 if the command line, a file or the configuration is wrong; 3 if
// a call failed and surely nothing was executed, or mpreg doctor has found a
// fault; 128 and the signal's number if it was interrupted. A node that was told to stop and has drained ends with 0.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"
)

func main() {
	ctx, cancel := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) { // nohup has it ignored
		signal.Notify(signals, syscall.SIGHUP)
	}
	go interrupt(signals, cancel, os.Exit) // runs until the process ends
	status := run(ctx, os.Args[1:], stdio{
		in: os.Stdin, out: shown(os.Stdout), err: shown(os.Stderr),
		outDisplay: displayOf(os.Stdout), errDisplay: displayOf(os.Stderr),
	})
	os.Exit(status)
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
