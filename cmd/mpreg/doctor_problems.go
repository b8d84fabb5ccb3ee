package main

import (
	"context"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/diagnosis/survey"
)

// doctorInterval is the time over which mpreg doctor measures rates.
const doctorInterval = 500 * time.Millisecond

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
	s := survey.Survey{Client: client, Timeout: t.limit(), Node: t.Node}
	if _, err := s.Sample(ctx); err != nil {
		return nil, err
	}
	if !tick(ctx, time.After(doctorInterval)) {
		return nil, ctx.Err()
	}
	sample, err := s.Sample(ctx)
	if err != nil {
		return nil, err
	}
	return symptomsOf(sample), nil
}

// problemLines returns the problems in the columns of the steps.
func (d *checkup) problemLines() (lines [][]string) {
	switch {
	case d.ProblemsMissing != "":
		return [][]string{{"  -", "cluster", inconclusive + printable(d.ProblemsMissing)}}
	case d.Problems != nil && len(d.Problems) == 0:
		return [][]string{{"  ok", "cluster", "no problems found"}}
	}
	for i := range d.Problems {
		p := &d.Problems[i]
		lines = append(lines, []string{"  warn", "cluster", p.Severity + ": " + printable(p.Title)}, []string{"", "", printable(p.detail)})
		if p.Message != "" {
			lines = append(lines, []string{"", "", printable(p.Message)})
		}
	}
	return lines
}
