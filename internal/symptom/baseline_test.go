package symptom

import (
	"cmp"
	"math/bits"
	"math/rand/v2"
	"testing"
	"testing/fstest"
	"time"

	"github.com/mpreg/mpreg/internal/observe"
)

// slowFor runs ten calls a second for three hours, and returns when they were first and last found slow.
func slowFor(latency func(at time.Duration) time.Duration) (first, last time.Duration) {
	var b baselines
	start, took := time.Now(), make([]int64, 34)
	for at := time.Duration(0); at < 3*time.Hour; at += 100 * time.Millisecond {
		took[bits.Len64(uint64(latency(at).Microseconds()))]++
		if at%sampleInterval != 0 {
			continue
		}
		activity := []observe.Activity{{Name: "f", Took: append([]int64(nil), took...)}}
		if len(b.update(start.Add(at), func() []observe.Activity { return activity })) > 0 {
			first, last = cmp.Or(first, at), at
		}
	}
	return first, last
}

func TestBaseline(t *testing.T) {
	const ms, minute = time.Millisecond, time.Minute
	random := rand.New(rand.NewPCG(1, 2))
	between := func(from, to, during, otherwise time.Duration) func(time.Duration) time.Duration {
		return func(at time.Duration) time.Duration {
			if from <= at && at < to {
				return during
			}
			return otherwise
		}
	}
	for name, test := range map[string]struct {
		latency     func(at time.Duration) time.Duration
		first, last time.Duration // in whole minutes
	}{
		"a mix of short and long calls": {latency: func(time.Duration) time.Duration { return []time.Duration{ms, time.Second}[random.IntN(2)] }},
		"varying calls":                 {latency: func(time.Duration) time.Duration { return time.Duration(random.ExpFloat64()*200) * ms }},
		"a slow start":                  {latency: between(0, minute, time.Second, 10*ms)},
		"a small rise":                  {latency: between(minute, time.Hour, 30*ms, ms)},
		"an incident":                   {between(minute, 20*minute, time.Second, 10*ms), minute, 20 * minute},
		"a lasting change":              {between(minute, 3*time.Hour, time.Second, 10*ms), minute, 61 * minute},
		"a growing queue":               {func(at time.Duration) time.Duration { return 100*ms + max(at-5*minute, 0)/50 }, 5 * minute, 0},
	} {
		first, last := slowFor(test.latency)
		if first.Truncate(minute) != test.first || test.last > 0 && last.Truncate(minute) != test.last {
			t.Errorf("%s: slow from %v to %v", name, first, last)
		}
	}
}

func TestCgroupMemory(t *testing.T) {
	for name, files := range map[string]map[string]string{
		"a service": {
			"proc/self/cgroup": "0::/a.service\n", "sys/fs/cgroup/a.service/memory.max": "100\n",
			"sys/fs/cgroup/a.service/memory.stat": "anon 90\nfile 10\nanon_thp 0\n",
		},
		"a container with version 1": {
			"proc/self/cgroup": "4:memory:/docker/1\n0::/\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "100\n",
			"sys/fs/cgroup/memory/memory.stat": "rss 1\ntotal_rss 90\n",
		},
		"no limit": {"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "max\n", "sys/fs/cgroup/memory.stat": "anon 90\n"},
	} {
		root := fstest.MapFS{}
		for path, text := range files {
			root[path] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := cgroupMemory(root); (got == usage{90, 100}) == (name == "no limit") {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
