package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
)

type pingCommand struct {
	Count    uint    `short:"c" default:"5" placeholder:"N" help:"Stop after this many calls; 0 runs until interrupted. [default: ${default}]"`
	Interval timeout `short:"i" default:"1s" placeholder:"TIME" help:"Time between calls. [default: ${default}]"`
	target
	Name string `arg:"" optional:"" name:"node" help:"Node name or ID, as for --node. [default: the node at --url]"`
}

// Help shows what the flags don't.
func (*pingCommand) Help() string {
	return `Each ping calls the built-in function echo. Pings to another node are relayed by the node at --url. A call counts as lost if it has no response within --timeout. SIGINT stops the command and prints the summary. The exit status is 0 if at least one call succeeded.

  mpreg ping
  mpreg ping trainer-2 --count 100 --interval 10ms`
}

// Run makes the calls one after the other, and sums them up.
func (c *pingCommand) Run(ctx context.Context, std stdio) error {
	if err := c.takeName(); err != nil {
		return err
	}
	client, err := c.client()
	if err != nil {
		return err
	}
	defer client.Close()
	node, err := c.reach(ctx, client)
	if err != nil {
		return err
	}
	client = client.With(mpreg.OnNode(node.NodeID)) // also if the client loses its link and finds another node
	trips := roundTrips{Node: node.Node}
	ticks := time.NewTicker(max(1, time.Duration(c.Interval)))
	defer ticks.Stop()
	for {
		trip := c.call(ctx, client)
		if ctx.Err() != nil {
			break
		}
		trips.add(&trip)
		if err := c.print(std.out, &trip, trip.text(node.Node)); err != nil {
			return err
		}
		if trips.Sent == c.Count || !tick(ctx, ticks.C) {
			break
		}
	}
	if err := c.print(std.out, &trips, trips.text()); err != nil || trips.Answered > 0 || trips.Sent == 0 {
		return err
	}
	return c.failed(trips.last, false)
}

// takeName takes the argument for the flag --node.
func (c *pingCommand) takeName() error {
	switch {
	case strings.Contains(c.Name, "://"):
		return usageError{fmt.Errorf("expected a node name or ID, got the URL %s; pass URLs with --url", c.Name)}
	case c.Name != "" && c.Node != "" && c.Name != c.Node:
		return usageError{errors.New("--node and the <node> argument specify different nodes")}
	case c.Name != "":
		c.Node = c.Name
	}
	return nil
}

// reach opens the link, so that no round trip includes that, and returns which
// node answers.
func (c *pingCommand) reach(ctx context.Context, client *mpreg.Client) (node status, err error) {
	err = c.patiently(ctx, client, func(ctx context.Context) error {
		node, err = mpreg.Call[status](ctx, client, "mpreg.status")
		return err
	})
	if err != nil {
		return node, c.failed(err, false)
	}
	return node, nil
}

// call makes one round trip.
func (c *pingCommand) call(ctx context.Context, client *mpreg.Client) roundTrip {
	ctx, cancel := context.WithTimeout(ctx, c.limit())
	defer cancel()
	start := time.Now()
	_, err := client.Call(ctx, "echo", nil)
	trip := roundTrip{MS: screen.Milliseconds(time.Since(start)), err: err}
	if err != nil {
		trip.MS, trip.Error = 0, err.Error()
	}
	return trip
}

// tick waits for the next tick. It reports false if the context ends first.
func tick(ctx context.Context, ticks <-chan time.Time) bool {
	select {
	case <-ticks:
		return true
	case <-ctx.Done():
		return false
	}
}

// roundTrip is a call and its answer.
type roundTrip struct {
	Seq   uint    `json:"seq"`
	MS    float64 `json:"ms,omitempty"`
	Error string  `json:"error,omitempty"`
	err   error
}

func (r *roundTrip) text(node string) string {
	if r.err != nil {
		return fmt.Sprintf("%s: seq=%d lost: %s", screen.Printable(node), r.Seq, screen.Printable(r.Error))
	}
	return fmt.Sprintf("%s: seq=%d time=%.3f ms", screen.Printable(node), r.Seq, r.MS)
}

// roundTrips sums up round trips to a node. The times are those of calls that
// were answered.
type roundTrips struct {
	Node     string  `json:"node"`
	Sent     uint    `json:"sent"`
	Answered uint    `json:"answered"`
	Min      float64 `json:"min_ms"`
	Avg      float64 `json:"avg_ms"`
	Max      float64 `json:"max_ms"`
	Mdev     float64 `json:"mdev_ms"` // standard deviation, by the name that ping has for it

	squares float64 // sum of the squared distances from Avg
	last    error   // of the last call that was lost
}

// add counts a round trip and numbers it. The deviation is updated by Welford's
// method, because a difference of large sums would lose its digits.
func (s *roundTrips) add(r *roundTrip) {
	s.Sent++
	r.Seq = s.Sent
	if r.err != nil {
		s.last = r.err
		return
	}
	s.Answered++
	if s.Answered == 1 {
		s.Min = r.MS
	}
	s.Min, s.Max = min(s.Min, r.MS), max(s.Max, r.MS)
	distance := r.MS - s.Avg
	s.Avg += distance / float64(s.Answered)
	s.squares += distance * (r.MS - s.Avg)
	s.Mdev = math.Sqrt(s.squares / float64(s.Answered))
}

func (s *roundTrips) text() string {
	lost := 0.0
	if s.Sent > 0 {
		lost = 100 * float64(s.Sent-s.Answered) / float64(s.Sent)
	}
	text := fmt.Sprintf("\n%s to %s, %d succeeded, %.3g%% lost", callCount(int64(s.Sent)), screen.Printable(s.Node), s.Answered, lost)
	if s.Answered > 0 {
		text += fmt.Sprintf("\nround trip min/avg/max/mdev = %.3f/%.3f/%.3f/%.3f ms", s.Min, s.Avg, s.Max, s.Mdev)
	}
	return text
}

// callCount returns "1 call", "2 calls" and so on.
func callCount(n int64) string {
	if n == 1 {
		return "1 call"
	}
	return fmt.Sprintf("%d calls", n)
}
