package registry

import (
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/observe"
)

func TestRunsByShardAndDuration(t *testing.T) {
	var r Registry
	must(t, r.Register("f", noop(""), "a", "b"))
	must(t, r.Register("unused", noop("")))
	o := r.match("f", nil, nil)
	o.RecordCall(0, "")
	o.RecordCall(4*time.Microsecond, "")
	o.RecordCall(7*time.Microsecond, "b").MarkFailed(observe.Error)
	var report observe.Report
	r.AddRuns(&report)
	oneError := observe.Outcomes{observe.Error: 1}
	equal(t, "runs", report.List(), []observe.Activity{{
		Name: "f", Locs: []string{"a", "b"}, Failed: 1, RunOutcomes: oneError, Took: []int64{1, 0, 0, 2},
		Shards: []observe.Activity{{Name: "f", Locs: []string{"b"}, Failed: 1, RunOutcomes: oneError, Took: []int64{0, 0, 0, 1}}},
	}})
}
