package main

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
	"github.com/mpreg/mpreg/internal/diagnosis"
	"github.com/mpreg/mpreg/internal/diagnosis/survey"
)

// mpreg doctor takes a sample every doctorInterval. It stops after the second unless it awaits errors.
const (
	doctorInterval = 500 * time.Millisecond
	doctorSamples  = 11
)

// addProblems samples the cluster behind the URL.
func (d *checkup) addProblems(ctx context.Context, t *target) {
	var err error
	d.Problems, err = findProblems(ctx, t)
	if denied(err, "mpreg.peers") {
		d.ProblemsMissing = "this caller may not call mpreg.peers"
	} else if err != nil {
		d.ProblemsMissing = strings.TrimPrefix(err.Error(), "mpreg: ")
	}
}

func findProblems(ctx context.Context, t *target) ([]symptom, error) {
	client, err := t.client()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	return observe(ctx, &survey.Survey{Client: client, Timeout: t.limit(), Node: t.Node})
}

// observe samples a cluster for as short a time as shows its problems.
func observe(ctx context.Context, s *survey.Survey) ([]symptom, error) {
	for taken := 1; ; taken++ {
		sample, err := s.Sample(ctx)
		if err != nil {
			return nil, err
		}
		// A node that does not respond makes each sample take a timeout.
		stalled := slices.ContainsFunc(sample.Nodes, func(n diagnosis.Node) bool { return n.Failures > 0 })
		if taken == doctorSamples || taken > 1 && (stalled || !awaitsErrors(sample)) {
			return symptomsOf(sample), nil
		}
		if !tick(ctx, time.After(doctorInterval)) {
			return nil, ctx.Err()
		}
	}
}

// awaitsErrors reports whether a function has had errors, but none during the sample. It may be failing, and rarely called.
func awaitsErrors(sample *diagnosis.Sample) bool {
	earlier, current := make(map[string]bool), make(map[string]bool)
	note := func(list []mpreg.Activity, failing map[string]bool) {
		for i := range list {
			if a := &list[i]; a.Errors+a.Failed > 0 {
				failing[a.Name] = true
			}
		}
	}
	for i := range sample.Nodes {
		note(sample.Nodes[i].Activity, earlier)
		note(sample.Nodes[i].Increase, current)
	}
	return len(earlier) > len(current)
}

// problemLines returns the problems in the columns of the steps.
func (d *checkup) problemLines() (lines [][]string) {
	switch {
	case d.ProblemsMissing != "":
		return [][]string{{"  -", "cluster", inconclusive + screen.Printable(d.ProblemsMissing)}}
	case d.Problems != nil && len(d.Problems) == 0:
		return [][]string{{"  ok", "cluster", "no problems found"}}
	}
	for i := range d.Problems {
		p := &d.Problems[i]
		lines = append(lines, []string{"  warn", "cluster", p.Severity + ": " + screen.Printable(p.Title)}, []string{"", "", screen.Printable(p.detail)})
		if p.Message != "" {
			lines = append(lines, []string{"", "", screen.Printable(p.Message)})
		}
	}
	return lines
}
