package main

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/overview"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
	"github.com/mpreg/mpreg/internal/diagnosis"
	"github.com/mpreg/mpreg/internal/diagnosis/survey"
	"github.com/mpreg/mpreg/internal/health"
)

// mpreg doctor takes a sample every doctorInterval. It stops after the second unless it needs more calls.
const (
	doctorInterval = 500 * time.Millisecond
	doctorSamples  = 11
)

// surveyedClusters remembers the clusters whose problems are listed. The zero value has none.
type surveyedClusters struct {
	firstURL string
	members  []string // IDs of the live ones
}

// addProblems samples the cluster behind the URL, unless an earlier URL has led to it.
func (c *surveyedClusters) addProblems(ctx context.Context, t *target, d *checkup) {
	var err error
	d.Problems, err = c.findProblems(ctx, t)
	if denied(err, "mpreg.peers") {
		d.ProblemsMissing = "this caller may not call mpreg.peers"
	} else if err != nil {
		d.ProblemsMissing = strings.TrimPrefix(err.Error(), "mpreg: ")
		*c = surveyedClusters{} // so that the next URL is tried
	}
}

func (c *surveyedClusters) findProblems(ctx context.Context, t *target) ([]overview.Problem, error) {
	client, err := t.client()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	separate := c.addMembers(ctx, client.With(mpreg.Timeout(t.limit())))
	if c.firstURL != "" && !separate {
		return nil, nil
	}
	c.firstURL = cmp.Or(c.firstURL, t.URL)
	problems, err := observe(ctx, &survey.Survey{Client: client, Timeout: t.limit(), Node: t.Node})
	if separate {
		title := t.URL + " is not in the cluster of " + c.firstURL
		const detail = "Callers get different data from the two. Compare their cluster IDs and seeds."
		problems = append(problems, overview.Problem{Kind: health.Down, Severity: "critical", Title: title, Detail: detail, Text: title + ". " + detail})
	}
	return problems, err
}

// addMembers reports whether the client's cluster shares no live member with the earlier ones.
func (c *surveyedClusters) addMembers(ctx context.Context, client *mpreg.Client) (separate bool) {
	members, _ := mpreg.Call[[]mpreg.Member](ctx, client, "mpreg.peers") // the survey reports an error
	members = slices.DeleteFunc(members, func(m mpreg.Member) bool { return m.State != mpreg.MemberAlive })
	separate = len(members) > 0 && len(c.members) > 0
	for i := range members {
		separate = separate && !slices.Contains(c.members, members[i].ID)
		c.members = append(c.members, members[i].ID)
	}
	return separate
}

// observe samples a cluster for as short a time as shows its problems.
func observe(ctx context.Context, s *survey.Survey) ([]overview.Problem, error) {
	for taken := 1; ; taken++ {
		sample, err := s.Sample(ctx)
		if err != nil {
			return nil, err
		}
		// A node that does not respond makes each sample take a timeout. It is listed once it has failed twice.
		stalled := slices.ContainsFunc(sample.Nodes, func(n diagnosis.Node) bool { return n.Failures > 1 })
		doubtful := slices.ContainsFunc(sample.Nodes, func(n diagnosis.Node) bool { return n.Failures == 1 })
		if taken == doctorSamples || taken > 1 && (stalled || !doubtful && !needsMoreCalls(sample)) {
			return overview.ProblemsOf(sample), nil
		}
		if !tick(ctx, time.After(doctorInterval)) {
			return nil, ctx.Err()
		}
	}
}

// needsMoreCalls reports whether a function has had errors, and too few calls in the sample to tell how badly it fails.
func needsMoreCalls(sample *diagnosis.Sample) bool {
	const enoughCalls = 50
	calls := make(map[string]int64) // of the functions that have had errors
	for i := range sample.Nodes {
		for k := range sample.Nodes[i].Activity {
			if a := &sample.Nodes[i].Activity[k]; a.Errors+a.Failed > 0 {
				calls[a.Name] = 0
			}
		}
	}
	for i := range sample.Nodes {
		for k := range sample.Nodes[i].Increase {
			a := &sample.Nodes[i].Increase[k]
			if n, hadErrors := calls[a.Name]; hadErrors {
				calls[a.Name] = n + max(health.Histogram(a.Took).Count(), a.Errors)
			}
		}
	}
	maps.DeleteFunc(calls, func(_ string, n int64) bool { return n >= enoughCalls })
	return len(calls) > 0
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
		mark := "  warn"
		if p.Severity == "critical" {
			mark = "  CRIT"
		}
		lines = append(lines, []string{mark, "cluster", p.Severity + ": " + screen.Printable(p.Title)}, []string{"", "", screen.Printable(p.Detail)})
		if p.Message != "" {
			lines = append(lines, []string{"", "", screen.Printable(p.Message)})
		}
	}
	return lines
}
