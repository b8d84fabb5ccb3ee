package main

import (
	"context"
	"slices"
	"strings"
)

// result holds the measurements of a contender.
type result struct {
	contender
	series []series // one for each task
}

// contenderSection returns a section in which all contenders run the same tasks.
func contenderSection(name string, list []contender, tasks func(settings) []task, tables func(settings, []*result) []table) section {
	s := section{name: name, contenders: list}
	for _, c := range list {
		s.rows = append(s.rows, c.name)
	}
	s.run = func(ctx context.Context, set settings, rows []string) ([]table, error) {
		chosen := slices.DeleteFunc(slices.Clone(list), func(c contender) bool { return !slices.Contains(rows, c.name) })
		results, err := runContenders(ctx, set, name, withOtherBuild(chosen, set.otherBuild), tasks(set))
		if err != nil {
			return nil, err
		}
		return tables(set, results), nil
	}
	return s
}

// otherBuildLabel names the row that follows a contender, and has its figures in another build.
const otherBuildLabel = "  the other build"

// withOtherBuild follows each contender of mpreg by its counterpart in another build, if there is one.
func withOtherBuild(list []contender, program string) (all []contender) {
	for _, c := range list {
		all = append(all, c)
		if program != "" && strings.HasPrefix(c.name, "mpreg") {
			c.program = program
			all = append(all, c)
		}
	}
	return all
}

// runContenders starts the processes of a section's contenders, runs the tasks in interleaved
// rounds, and stops the processes.
func runContenders(ctx context.Context, set settings, section string, list []contender, tasks []task) (results []*result, err error) {
	var open closers
	defer open.closeInto(&err)
	profiles := set.profiles
	if tasks[0].Profile {
		profiles = "" // a process can record only one profile at a time
	}
	var runs []*contenderRun
	for _, c := range list {
		m, err := c.open(ctx, section, profiles)
		if err != nil {
			return nil, err
		}
		open, runs = append(open, m), append(runs, m)
		if c.program != "" {
			c.name = otherBuildLabel
		}
		results = append(results, &result{contender: c, series: make([]series, len(tasks))})
	}
	var probes []probe
	for i, t := range tasks { // measurements that are compared run close together
		for j, m := range runs {
			probes = append(probes, m.probe(&results[j].series[i], t))
		}
	}
	return results, interleave(ctx, set.rounds, probes)
}

func (s section) inLongRounds() section {
	s.stretch = longRounds
	return s
}

func (s section) inLinkRounds() section {
	s.stretch = linkRounds
	return s
}

// seriesOf returns the named contender's samples for a task, or nil if it was not measured.
func seriesOf(results []*result, name string, task int) series {
	for _, r := range results {
		if r.name == name {
			return r.series[task]
		}
	}
	return nil
}

// to formats a figure as a multiple of the same figure of base. It takes the median of the
// per-round ratios, because background load slows both sides of a round alike.
func (s series) to(base series, figure func(sample) float64) string {
	var ratios []float64
	for i := range min(len(s), len(base)) {
		if b := figure(base[i]); b > 0 {
			ratios = append(ratios, figure(s[i])/b)
		}
	}
	if len(ratios) == 0 {
		return none
	}
	return ratio(median(ratios), 1)
}
