package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// language describes how to run the worker for one language.
type language struct {
	name     string
	function string // the function that its worker registers
	script   string

	// interpreters lists the candidate commands for running the script, in order of
	// preference. The first that runs probe successfully is used.
	interpreters [][]string
	probe        []string
	missing      skipped // the reason to report if no interpreter works
}

var languages = []language{
	{
		"Node", "list", "worker.mjs",
		[][]string{{"node", "--no-warnings"}, {"node", "--no-warnings", "--experimental-websocket"}},
		[]string{"-e", `if (typeof WebSocket !== "function") require("ws")`},
		"no node with WebSocket support found on PATH: install Node 22 or run npm install ws",
	},
	{
		"Python", "survey", "worker.py",
		[][]string{{"/usr/bin/python3"}, {"python3"}, {"python"}}, // distribution packages are for the first, and Windows has the last
		[]string{"-c", "import websockets"},
		"no python3 with the websockets module found: install python3-websockets or run pip install websockets",
	},
}

// skipped is the reason that a worker cannot run on this machine.
type skipped string

func (s skipped) Error() string { return string(s) }

// command returns a function that builds the worker's command. If no
// interpreter works, the error has type skipped.
func (l language) command(ctx context.Context) (func() *exec.Cmd, error) {
	script, err := find(l.script)
	if err != nil {
		return nil, err
	}
	for _, args := range l.interpreters {
		if exec.CommandContext(ctx, args[0], append(args[1:], l.probe...)...).Run() != nil { //nolint:gosec // fixed list of interpreters
			continue
		}
		return func() *exec.Cmd {
			return exec.CommandContext(context.WithoutCancel(ctx), args[0], append(args[1:], script)...) //nolint:gosec // the example's own script
		}, nil
	}
	return nil, l.missing
}

// find returns the path of a script in this file's directory.
func find(script string) (path string, err error) {
	for _, folder := range []string{".", filepath.Join("examples", "workers")} {
		path, err = filepath.Abs(filepath.Join(folder, script))
		if err == nil {
			_, err = os.Stat(path)
		}
		if err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf(`%s not found: run "go run ./examples/workers" from the repository root`, script)
}
