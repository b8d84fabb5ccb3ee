package diagnosis_test

import (
	"testing"
	"time"

	"github.com/mpreg/mpreg"
)

func TestNodeCrashLoop(t *testing.T) {
	crashed := func(times int, n node) []node {
		return []node{with(n, func(n *node) { n.Member.RecentCrashes = times })}
	}
	up := with(alive("a"), func(n *node) { n.Status.UptimeSeconds = 12 })
	const loop = "critical: Node a is in a crash loop. a crashed 3 times in the last 10 min."
	check(t, map[string]scenario{
		"two crashes":      {crashed(2, up), nil},
		"while it is up":   {crashed(3, up), []string{loop + " It has been up for 12 s."}},
		"while it is down": {crashed(3, gone("a", mpreg.MemberDead, time.Minute)), []string{loop}},
	})
}

func TestWorkerCrashLoop(t *testing.T) {
	worker := func(command string, crashes int, exit string, age time.Duration) mpreg.WorkerStatus {
		return mpreg.WorkerStatus{Command: command, Restarts: 50, Crashes: 50, RecentCrashes: crashes, LastExit: exit, LastExitAt: ago(age)}
	}
	runs := func(name string, workers ...mpreg.WorkerStatus) node {
		return with(alive(name), func(n *node) { n.Status.Workers = workers })
	}
	twice := worker("w.py", 2, "exit status 1", time.Minute)
	check(t, map[string]scenario{
		"crashes that are not recent":       {[]node{runs("a", worker("w.py", 0, "exit status 1", time.Hour))}, nil},
		"crashes of other nodes or workers": {[]node{runs("a", twice, worker("v.py", 2, "exit status 1", 0)), runs("b", twice)}, nil},
		"the workers of one command add up": {
			[]node{runs("a", twice, worker("w.py", 1, "signal: killed", 5*time.Second)), runs("b", twice)},
			[]string{"critical: Worker w.py is in a crash loop on a. It crashed 3 times in the last 10 min. Last exit, 5.0 s ago: signal: killed."},
		},
		"several nodes": {
			[]node{runs("a", twice, twice), runs("b", twice, twice)},
			[]string{"critical: Worker w.py is in a crash loop on a, b. It crashed 8 times in the last 10 min. Last exit, 1 min ago: exit status 1."},
		},
	})
}
