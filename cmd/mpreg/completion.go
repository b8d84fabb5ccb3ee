package main

import (
	"bytes"
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
	"github.com/mpreg/mpreg/internal/shellword" //nolint:depguard // quotes as a node does
)

// The scripts ask this command for the words that fit. So they never fall behind
// it, and know the functions and nodes of the cluster.
//
//go:embed completion
var scripts embed.FS

type completionCommand struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"Shell: bash, zsh or fish."`
}

// Help shows what the flags don't.
func (*completionCommand) Help() string {
	return `The script completes commands, flags and flag values, and queries the cluster for function and node names. Add the line for your shell to its startup file:

  eval "$(mpreg completion bash)"    # ~/.bashrc
  source <(mpreg completion zsh)     # ~/.zshrc, after compinit
  mpreg completion fish | source     # ~/.config/fish/config.fish`
}

// Run prints the script.
func (c *completionCommand) Run(std stdio) error {
	script, err := scripts.ReadFile("completion/mpreg." + c.Shell)
	if err != nil {
		return err
	}
	_, err = std.out.Write(script)
	return err
}

// completeCommand is what the scripts call, with the words of a command line up
// to the one that is being typed.
type completeCommand struct {
	Words []string `arg:"" optional:""`
}

// Run prints a line for each word that fits, with a tab before its explanation.
// If there is none, the shell offers files.
func (c *completeCommand) Run(ctx context.Context, std stdio, line *kong.Context) error {
	if len(c.Words) == 0 {
		c.Words = []string{""}
	}
	typed := typedLine{node: line.Model.Node}
	last := len(c.Words) - 1
	for _, word := range c.Words[:last] {
		typed.take(word)
	}
	for _, s := range typed.suggest(ctx, c.Words[last]) {
		if _, err := fmt.Fprintln(std.out, strings.TrimRight(s.word+"\t"+s.help, "\t")); err != nil {
			return err
		}
	}
	return nil
}

// typedLine is what is known of a command line that is being typed.
type typedLine struct {
	node       *kong.Node // the command
	flag       *kong.Flag // waits for its value
	positional int        // how many arguments there are
	ended      bool       // by --, after which nothing is a flag
	access     []string   // the flags that say how to reach the cluster
}

type suggestion struct{ word, help string }

// accessFlags are needed to ask the cluster for names.
var accessFlags = []string{"context", "url", "token", "token-file", "ca", "tls-cert", "tls-key", "tls-server-name"}

// take reads a word that is complete.
func (l *typedLine) take(word string) {
	name, value, hasValue := strings.Cut(word, "=")
	switch {
	case l.flag != nil && word == "=": // bash makes three words of --flag=value
	case l.flag != nil:
		l.give(word)
	case word == "--":
		l.ended = true
	case !l.ended && strings.HasPrefix(word, "-") && !beginsWithDigit(word[1:]):
		l.flag = l.named(name)
		switch {
		case l.flag != nil && l.flag.IsBool():
			l.flag = nil
		case l.flag != nil && hasValue:
			l.give(value)
		}
	default:
		i := slices.IndexFunc(l.node.Children, func(n *kong.Node) bool { return n.Name == word })
		if i < 0 {
			l.positional++
			return
		}
		l.node = l.node.Children[i]
	}
}

// give takes the value of the flag that waits for it.
func (l *typedLine) give(value string) {
	if slices.Contains(accessFlags, l.flag.Name) {
		l.access = append(l.access, "--"+l.flag.Name+"="+value)
	}
	l.flag = nil
}

// named returns the flag that is written as -x or --name, or nil.
func (l *typedLine) named(word string) *kong.Flag {
	for _, f := range l.flags() {
		if word == "--"+f.Name || f.Short != 0 && word == "-"+string(f.Short) {
			return f
		}
	}
	return nil
}

func (l *typedLine) flags() []*kong.Flag { return slices.Concat(l.node.AllFlags(true)...) }

// suggest returns what the word that is being typed may become.
func (l *typedLine) suggest(ctx context.Context, word string) []suggestion {
	var list []suggestion
	before := ""
	name, value, hasValue := strings.Cut(word, "=")
	switch {
	case l.flag != nil:
		word = strings.TrimPrefix(word, "=")
		list = l.values(ctx, l.flag.Value)
	case !l.ended && strings.HasPrefix(word, "--") && hasValue:
		if f := l.named(name); f != nil {
			before, word, list = name+"=", value, l.values(ctx, f.Value)
		}
	case !l.ended && strings.HasPrefix(word, "-"):
		for _, f := range l.flags() {
			list = append(list, suggestion{"--" + f.Name, summary(f.Help)})
		}
	case len(l.node.Children) > 0 && l.positional == 0:
		for _, n := range l.node.Children {
			if !n.Hidden {
				list = append(list, suggestion{n.Name, summary(n.Help)})
			}
		}
	case l.positional < len(l.node.Positional):
		list = l.values(ctx, l.node.Positional[l.positional])
	}
	list = slices.DeleteFunc(list, func(s suggestion) bool { return !strings.HasPrefix(s.word, word) })
	for i := range list {
		list[i].word = before + list[i].word
	}
	return list
}

// summary is the first sentence of a help text.
func summary(help string) string {
	first, _, _ := strings.Cut(help, ". ")
	first, _, _ = strings.Cut(first, " [") // the default value
	return strings.TrimSuffix(first, ".")
}

// values returns what a flag or an argument can be, as far as that is known.
func (l *typedLine) values(ctx context.Context, v *kong.Value) []suggestion {
	var list []suggestion
	switch {
	case v.Enum != "":
		for _, value := range v.EnumSlice() {
			list = append(list, suggestion{word: value})
		}
	case v.Name == "fun":
		list = l.ask(ctx, "functions", "--all")
	case v.Name == "context":
		if file, err := readContexts(); err == nil {
			for _, name := range file.names() {
				list = append(list, suggestion{name, screen.Printable(file.Contexts[name].URL)})
			}
		}
	case v.Name == "node":
		list = l.ask(ctx, "peers")
	}
	return list
}

// ask runs a command that lists something, at the cluster that the line is for.
// The names come from other machines, and the shell puts them into the line as
// they are: one that a shell would not take as a plain word is left out.
func (l *typedLine) ask(ctx context.Context, command ...string) []suggestion {
	var out, problems bytes.Buffer
	args := slices.Concat(command, []string{"--output=json", "--timeout=1s"}, l.access)
	if run(ctx, args, stdio{in: strings.NewReader(""), out: &out, err: &problems}) != exitOK {
		return nil // the line can be typed without help
	}
	var named []struct{ Name, Signature, State string }
	if json.Unmarshal(out.Bytes(), &named) != nil {
		return nil
	}
	var list []suggestion
	known := make(map[string]bool)
	for _, n := range named {
		if !known[n.Name] && shellword.Quote(n.Name) == n.Name && !strings.HasPrefix(n.Name, "-") && (&member{State: n.State}).offers() {
			list = append(list, suggestion{n.Name, screen.Printable(n.Signature)})
			known[n.Name] = true
		}
	}
	return list
}
