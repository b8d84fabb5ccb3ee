package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/mpreg/mpreg"
)

// stdio is where a command reads and writes, so that tests can run it
// in-process.
type stdio struct {
	in       io.Reader
	out, err io.Writer

	outDisplay, errDisplay *display // the terminals behind out and err; nil for a pipe or a file
}

// app is the command line.
type app struct {
	Serve      serveCommand      `cmd:"" help:"Start a node. The first line on standard output is its URL, once it is ready; logs go to standard error. SIGTERM or SIGINT drains it; a second one ends it at once."`
	Call       callCommand       `cmd:"" help:"Call a function, and print its result."`
	Run        runCommand        `cmd:"" help:"Run a request of several commands that use each other's results, and print the results."`
	Peers      peersCommand      `cmd:"" help:"List the nodes of the cluster; the one that answers comes first, with a *."`
	Functions  functionsCommand  `cmd:"" help:"List the functions of the cluster; --all adds those that every node has, such as echo and echos."`
	Describe   describeCommand   `cmd:"" help:"Show how a function is called, and which nodes offer it."`
	Status     statusCommand     `cmd:"" help:"Show the condition of one node: that of --url or --node."`
	Top        topCommand        `cmd:"" help:"Show nodes and functions while they work: calls, errors and times."`
	Watch      watchCommand      `cmd:"" help:"Tell of nodes and functions as they come, change and go, one line each."`
	Ping       pingCommand       `cmd:"" help:"Measure round trips to a node, and sum them up."`
	Bench      benchCommand      `cmd:"" help:"Put load on a function, and show how many calls it serves and how long they take."`
	Drain      drainCommand      `cmd:"" help:"Stop a node gently, if its access file allows you that."`
	Doctor     doctorCommand     `cmd:"" help:"Find out why a node can't be reached or used: what works, what does not, and what to do."`
	Context    contextCommand    `cmd:"" help:"Keep the URLs, tokens and CAs of clusters under names."`
	Cert       certCommand       `cmd:"" help:"Make a certificate for a node or a caller, and a CA for the cluster if there is none."`
	Token      tokenCommand      `cmd:"" help:"Make a token for a cluster or a caller."`
	Access     accessCommand     `cmd:"" help:"Work with files that say which callers may do what."`
	Completion completionCommand `cmd:"" help:"Print a script that lets bash, zsh or fish complete command lines of mpreg."`
	Complete   completeCommand   `cmd:"" hidden:"" passthrough:""`
	Version    versionCommand    `cmd:"" help:"Print the version; --version does so too."`
}

// Help shows what all commands have in common.
func (*app) Help() string {
	return `Results are printed to standard output, errors and logs to standard error.

Flags override the environment. A file .env in the current directory counts as part of the environment.

Exit status:

  0    all went well; a node that was told to stop has drained
  1    the call failed, and its function may have run; or the node failed
  2    the command line, a file or the configuration is wrong
  3    the call failed, and surely nothing was executed; or mpreg doctor has found a fault
  130  interrupted by SIGINT (SIGTERM: 143, SIGHUP: 129)`
}

// run executes one command line and returns the exit status.
func run(ctx context.Context, args []string, std stdio) int {
	line, err := parse(ctx, args, std)
	if line != nil {
		err = line.Run()
	}
	if failure, ok := errors.AsType[*callFailure](err); ok {
		failure.lookAround(ctx)
	}
	report(std.err, err)
	return exitStatus(ctx, err)
}

// parse reads a command line. It returns nil if the command line asked for
// help, which parse has printed then.
func parse(ctx context.Context, args []string, std stdio) (*kong.Context, error) {
	// Kong ends the process after it has printed a help text, and before it has
	// looked at the rest of the line.
	helped := false
	environment := new(variables)
	parser, err := kong.New(&app{}, append(flagMappers(),
		kong.Name("mpreg"),
		kong.Description("Start a node of an mpreg cluster, call the cluster's functions, and see what it consists of."),
		kong.Writers(std.out, std.err),
		kong.Exit(func(int) { helped = true }),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true}),
		kong.BindTo(ctx, (*context.Context)(nil)),
		kong.Bind(std, environment),
		kong.Resolvers(kong.ResolverFunc(environment.resolve)),
		kong.Vars{"url": defaultURL(), "port": strconv.Itoa(mpreg.DefaultPort)},
	)...)
	if err != nil {
		return nil, err
	}
	line, err := parser.Parse(shieldArguments(commandFor(args)))
	switch {
	case helped:
		return nil, nil
	case err != nil:
		return nil, usageError{err}
	}
	return line, nil
}

// commandFor accepts what people try first: --version for the command version,
// and help for the flag --help.
func commandFor(args []string) []string {
	switch {
	case len(args) > 0 && args[0] == "--version":
		return append([]string{"version"}, args[1:]...)
	case len(args) > 0 && args[0] == "help":
		return append(slices.Clone(args[1:]), "--help")
	}
	return args
}

// report prints the error that a command ended with, if any.
func report(w io.Writer, err error) {
	if err == nil || errors.Is(err, errUnwell) {
		return
	}
	if failure, ok := errors.AsType[*callFailure](err); ok {
		failure.write(w)
		return
	}
	fmt.Fprintf(w, "mpreg: %s\n", strings.TrimPrefix(unshield(err.Error()), "mpreg: "))
	if _, ok := errors.AsType[*kong.ParseError](err); ok {
		fmt.Fprintln(w, "mpreg --help, or --help after a command, shows the usage")
	}
}
