package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
)

// intro explains the example and introduces the list of nodes.
const intro = `This example searches Go standard library packages with one request to a local mpreg cluster.
Each node is a separate process that indexes the exported names and doc comments of some packages:
`

// outro says what to try next.
const outro = `
To search for other words: go run ./examples/stdlib WORD... The request is built in examples/stdlib/inquiry.go.
`

// ask starts o.nodes node processes and sends one request to the first. It
// prints each node's packages, the search results, and where each call ran.
func ask(ctx context.Context, stdout io.Writer, o options) (err error) {
	ctx, nodes := newFleet(ctx)
	defer func() { err = errors.Join(err, nodes.end()) }()
	fmt.Fprint(stdout, intro)
	for _, share := range deal(packages, o.nodes) {
		p, err := nodes.start(ctx, share)
		if err != nil {
			return err
		}
		fmt.Fprintf(stdout, "  %s (PID %d, %s) indexes %s\n", p.name, p.pid(), p.url, strings.Join(share, ", "))
	}
	url := nodes.urls()[0]
	client := mpreg.NewClient(url, mpreg.WithLogger(newLog()))
	defer client.Close()
	answer, ran, err := inquire(ctx, client, o.question, o.limit)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(stdout, "\n%s\nThe client sent one request to %s (%s).\n%s%s", answer, nodes.processes[0].name, url, ran, outro)
	return err
}

// deal splits the packages into n groups, round-robin.
func deal(packages []string, n int) [][]string {
	hands := make([][]string, n)
	for i, pkg := range packages {
		hands[i%n] = append(hands[i%n], pkg)
	}
	return hands
}

// requestTimeout is far longer than registrations need to propagate. If it
// expires, something is broken and waiting longer will not help.
const requestTimeout = 30 * time.Second

// inquire answers a question with one request. It returns the answer, and a
// description of where each command ran. The nodes have only just started, so
// the request waits until its coordinator knows a provider for every package.
func inquire(ctx context.Context, client *mpreg.Client, question string, limit int) (answer, ran string, err error) {
	q := newInquiry(question, limit)
	resp, err := client.With(mpreg.WaitForRoute(), mpreg.Timeout(requestTimeout)).Do(ctx, q.request)
	if err != nil {
		return "", "", err
	}
	summary, err := mpreg.Get[Ran[string]](resp, q.summary)
	if err != nil {
		return "", "", err
	}
	ran, err = q.execution(resp)
	return summary.Result, ran, err
}
