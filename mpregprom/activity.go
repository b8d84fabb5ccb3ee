package mpregprom

import (
	"hash/crc32"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/mpreg/mpreg"
)

var (
	errorsDesc = prometheus.NewDesc("mpreg_call_errors_total",
		"Errors that this node's callers received, after all retries.", []string{"function", "kind"}, nil)
	partialDesc = prometheus.NewDesc("mpreg_partial_calls_total",
		"Failed calls whose request continued without them.", []string{"function"}, nil)
	runningDesc = prometheus.NewDesc("mpreg_running_calls",
		"Calls that are running or queued on this node.", []string{"function"}, nil)
	oldestDesc = prometheus.NewDesc("mpreg_oldest_call_seconds",
		"Age of the oldest call that is running or queued on this node.", []string{"function"}, nil)
	locsDesc = prometheus.NewDesc("mpreg_function_locs_hash",
		"Hash of the locs at which the function has run on this node. Nodes with equal values do the same work.", []string{"function"}, nil)
	lostDesc = prometheus.NewDesc("mpreg_lost_providers",
		"Shards and registrations whose last provider is gone.", []string{"function", "reason"}, nil)
)

// activity collects the metrics that are read from [mpreg.Server.Activity] at scrape time, so they
// agree with the web UI and mpreg top. It is safe for concurrent use.
type activity struct {
	server *mpreg.Server
	calls  *calls // bounds the function label

	// The node forgets unknown functions once they are idle, but a counter must never decrease.
	mu           sync.Mutex
	unknown      map[string]errorCounts // at the previous scrape, by name and locs
	unknownTotal errorCounts
}

// errorCounts has the number of errors of each kind, and then how many of them were partial.
type errorCounts [len(errorKinds) + 1]int64

var errorKinds = [...]string{"unroutable", "rejected", "timed_out", "failed"}

func errorsOf(a *mpreg.Activity) errorCounts {
	return errorCounts{a.Unroutable, a.Rejected, a.TimedOut, max(a.Errors-a.Unroutable-a.Rejected-a.TimedOut, 0), a.Partial}
}

// addIncrease adds the increase from before to now. A count that has decreased was reset.
func (c *errorCounts) addIncrease(before, now errorCounts) {
	for i, n := range now {
		if n >= before[i] {
			n -= before[i]
		}
		c[i] += n
	}
}

// totals are the figures of one value of the function label.
type totals struct {
	errors                errorCounts
	running, oldest, locs float64
}

func (*activity) describe(to chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{errorsDesc, partialDesc, runningDesc, oldestDesc, locsDesc, lostDesc} {
		to <- desc
	}
}

func (c *activity) collect(to chan<- prometheus.Metric) {
	list, unknownErrors := c.read()
	for name, t := range c.sum(list, unknownErrors) {
		for i, kind := range errorKinds {
			to <- prometheus.MustNewConstMetric(errorsDesc, counter, float64(t.errors[i]), name, kind)
		}
		to <- prometheus.MustNewConstMetric(partialDesc, counter, float64(t.errors[len(errorKinds)]), name)
		to <- prometheus.MustNewConstMetric(runningDesc, gauge, t.running, name)
		to <- prometheus.MustNewConstMetric(oldestDesc, gauge, t.oldest, name)
		if t.locs > 0 {
			to <- prometheus.MustNewConstMetric(locsDesc, gauge, t.locs, name)
		}
	}
	for labels, n := range c.lost(list) {
		to <- prometheus.MustNewConstMetric(lostDesc, gauge, n, labels[:]...)
	}
}

// read returns the activity of the known functions, and the errors of all unknown ones so far.
func (c *activity) read() (known []*mpreg.Activity, unknownErrors errorCounts) {
	c.mu.Lock()
	defer c.mu.Unlock()
	list, before := c.server.Activity(), c.unknown
	c.unknown = make(map[string]errorCounts)
	for i := range list {
		a := &list[i]
		if a.Name == "" && a.Unroutable > 0 { // unknown names beyond the node's limit
			rest := *a
			rest.Errors, rest.Unroutable = a.Errors-a.Unroutable, 0
			known = append(known, &rest)
			*a = mpreg.Activity{Unknown: true, Errors: a.Unroutable, Unroutable: a.Unroutable}
		}
		if !a.Unknown {
			known = append(known, a)
			continue
		}
		key := a.Name + "\x00" + strings.Join(a.Locs, "\x00")
		c.unknown[key] = errorsOf(a)
		c.unknownTotal.addIncrease(before[key], c.unknown[key])
	}
	return known, c.unknownTotal
}

// sum adds up the registrations of each function. One that was never called does not use up a label.
func (c *activity) sum(list []*mpreg.Activity, unknownErrors errorCounts) map[string]totals {
	sums := make(map[string]totals)
	if unknownErrors != (errorCounts{}) {
		sums[unknown] = totals{errors: unknownErrors}
	}
	for _, a := range list {
		if _, labeled := c.calls.functions.known()[a.Name]; !labeled && a.Errors == 0 && a.Running == 0 {
			continue
		}
		name := other
		if a.Name != "" {
			name = c.calls.named(a.Name).name
		}
		t := sums[name]
		t.errors.addIncrease(errorCounts{}, errorsOf(a))
		t.running += float64(a.Running)
		t.oldest = max(t.oldest, a.OldestMS/1000)
		if len(a.Took) > 0 {
			t.locs += float64(crc32.ChecksumIEEE([]byte(strings.Join(a.Locs, "\x00"))))
		}
		sums[name] = t
	}
	return sums
}

// lost counts the shards and registrations without a provider, by function and reason. It has its own
// limit, so that the idle functions of a dead node do not use up the labels of the others.
func (c *activity) lost(list []*mpreg.Activity) map[[2]string]float64 {
	names := first[string, string]{most: c.calls.functions.most, other: other}
	counts := make(map[[2]string]float64)
	for _, a := range list {
		shards := a.Shards
		if len(shards) == 0 {
			shards = []mpreg.Activity{*a}
		}
		for i := range shards {
			if reason := shards[i].Lost; reason != "" {
				counts[[2]string{names.get(a.Name, func() string { return a.Name }), reason}]++
			}
		}
	}
	return counts
}
