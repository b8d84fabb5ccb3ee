package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/alecthomas/kong"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
)

// stdio is where a command reads and writes, so that tests can run it
// in-process.
type stdio struct {
	in       io.Reader
	out, err io.Writer

	outDisplay, errDisplay *screen.Display // the terminals behind out and err; nil for a pipe or a file
}

// app is the command line.
type app struct {
	Serve      serveCommand      `cmd:"" help:"Start a node."`
	Call       callCommand       `cmd:"" help:"Call a function and print its result."`
	Run        runCommand        `cmd:"" help:"Run a call graph from a JSON file and print its results."`
	Peers      peersCommand      `cmd:"" help:"List the cluster's nodes."`
	Functions  functionsCommand  `cmd:"" help:"List the cluster's functions."`
	Describe   describeCommand   `cmd:"" help:"Show a function's signature and providers."`
	Check      checkCommand      `cmd:"" set:"timeout=5s" help:"Check the cluster's functions for breaking changes."`
	Status     statusCommand     `cmd:"" help:"Show the status of one node."`
	Top        topCommand        `cmd:"" set:"timeout=5s" help:"Show live call rates, error rates and latency."`
	Watch      watchCommand      `cmd:"" set:"timeout=5s" help:"Print changes to nodes and functions as they happen."`
	Ping       pingCommand       `cmd:"" set:"timeout=5s" help:"Measure the round-trip time to a node."`
	Bench      benchCommand      `cmd:"" set:"timeout=5s" help:"Measure a function's throughput and latency under load."`
	Drain      drainCommand      `cmd:"" help:"Shut down a node gracefully."`
	Doctor     doctorCommand     `cmd:"" set:"timeout=5s" help:"Diagnose connection and authentication problems."`
	Context    contextCommand    `cmd:"" help:"Manage saved connection settings."`
	Cert       certCommand       `cmd:"" help:"Create a TLS certificate for a node or a client."`
	Token      tokenCommand      `cmd:"" help:"Generate a token for a cluster or a client."`
	Access     accessCommand     `cmd:"" help:"Test the authorization rules in an access file."`
	Completion completionCommand `cmd:"" help:"Print a completion script for bash, zsh or fish."`
	Complete   completeCommand   `cmd:"" hidden:"" passthrough:""`
	Version    versionCommand    `cmd:"" help:"Print the version (same as --version)."`
}

// Help shows what all commands have in common.
func (*app) Help() string {
	return `Results go to standard output. Errors and logs go to standard error.

Flags override environment variables, which are also read from a .env file in the current directory.

Exit status:

  0    success, including a node that shut down gracefully
  1    the call failed and a function may have run, the node failed,
       access check denied the call, a call of bench failed,
       or check found a breaking change
  2    invalid command line, file or configuration
  3    the call failed and no function ran, a check of doctor failed,
       or check could not reach a node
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
	// Kong would replace the invalid bytes. The word is not quoted, because it may be a token.
	if i := slices.IndexFunc(args, func(word string) bool { return !utf8.ValidString(word) }); i >= 0 {
		return nil, usageError{fmt.Errorf("word %d after mpreg is not valid UTF-8; set the terminal or script to UTF-8", i+1)}
	}
	// Kong ends the process after it has printed a help text, and before it has
	// looked at the rest of the line.
	helped := false
	environment := new(variables)
	args = commandFor(args)
	parser, err := kong.New(&app{}, append(flagMappers(),
		kong.IgnoreFields(unusedCommands(args)...),
		kong.Name("mpreg"),
		kong.Description("Run mpreg nodes, call functions and inspect a cluster."),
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
	line, err := parser.Parse(shieldArguments(args))
	switch {
	case helped:
		return nil, nil
	case err != nil:
		return nil, usageError{err}
	}
	return line, nil
}

// unusedCommands returns a pattern for the fields of app that a command line does not need. Kong takes far longer to
// build all commands than to parse a line. Completion needs them all, as does a line that names none.
func unusedCommands(args []string) []string {
	if len(args) == 0 || args[0] == "complete" {
		return nil
	}
	commands := reflect.TypeFor[app]()
	var others []string
	for field := range commands.Fields() {
		if !strings.EqualFold(field.Name, args[0]) {
			others = append(others, field.Name)
		}
	}
	if len(others) == commands.NumField() {
		return nil
	}
	return []string{`^app\.(` + strings.Join(others, "|") + `)$`}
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

// withoutPrefix removes "mpreg: " from the start of a message and from the errors nested in it, so
// that a line has the prefix only once.
func withoutPrefix(text string) string {
	return strings.ReplaceAll(strings.TrimPrefix(text, "mpreg: "), ": mpreg: ", ": ")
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
	text := withoutPrefix(unshield(err.Error()))
	_, unparsed := errors.AsType[*kong.ParseError](err)
	if unparsed && strings.HasPrefix(text, `expected "<fun>`) {
		text = "missing function name"
	}
	fmt.Fprintf(screen.Escaping(w), "mpreg: %s\n", text)
	if unparsed {
		fmt.Fprintln(w, `run "mpreg --help" or "mpreg <command> --help" for usage`)
	}
}
