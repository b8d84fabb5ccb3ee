package observe

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

func failure(function, shard, message string) *Failure {
	return &Failure{
		Target: Target{Function: function, Shard: shard}, Provided: true, Registered: true,
		Code: rpcerr.Internal, Executed: rpcerr.ExecutedYes, Message: message, Time: time.Unix(0, 0),
	}
}

func errorsByName(fs *Failures) (byName map[string]int64, entries int) {
	var report Report
	fs.AddTo(&report)
	byName = make(map[string]int64)
	for _, a := range report.List() {
		byName[a.Name] += a.Errors
		entries += 1 + len(a.Shards)
	}
	return byName, entries
}

func TestUnknownNamesDoNotDisplaceFunctions(t *testing.T) {
	var fs Failures
	unknown := func(function, loc string, provided bool, at time.Duration) {
		f := failure(function, "", "not found")
		f.Locs, f.Provided, f.Registered, f.Time = []string{loc}, provided, false, f.Time.Add(at)
		fs.Add(f)
	}
	unknown(strings.Repeat("x", 1000), "", false, 0)
	for i := range 5000 {
		unknown(fmt.Sprint("junk", i), "", false, 0)
	}
	for i := range 5000 {
		unknown("real", fmt.Sprint("junk", i), true, 0)
	}
	fs.Add(failure("late", "", "failed"))
	got, entries := errorsByName(&fs)
	if got["junk0"] != 1 || got[""] != 5001-maxUnknown || got["real"] != 5000 || got["late"] != 1 || entries != maxUnknown+3 {
		t.Errorf("%d entries: %v", entries, got)
	}
	if n := len(fs.Recent("")); n != 2*maxRecentErrors+1 {
		t.Errorf("%d recent errors", n)
	}
	unknown("typo", "", false, 2*idleAfter)
	if got, entries := errorsByName(&fs); got["typo"] != 1 || entries != maxUnknown+3 {
		t.Errorf("after the others were idle, %d entries: %v", entries, got)
	}
}

func TestUnknownFunctionKeepsItsCountOnceRegistered(t *testing.T) {
	var fs Failures
	early := failure("f", "", "not found")
	early.Provided, early.Registered = false, false
	fs.Add(early)
	fs.Add(failure("f", "", "failed"))
	var report Report
	fs.AddTo(&report)
	if list := report.List(); len(list) != 1 || list[0].Errors != 2 || list[0].Unknown {
		t.Errorf("got %+v", list)
	}
}

func TestNoErrorIsLostBeyondTheLimits(t *testing.T) {
	var fs Failures
	const functions, shards = 2 * maxFunctions, 20
	for i := range functions * shards {
		fs.Add(failure(fmt.Sprint("f", i/shards), fmt.Sprint(i%shards), "failed"))
	}
	got, entries := errorsByName(&fs)
	if got["f0"] != shards || got[fmt.Sprint("f", maxFunctions-1)] != shards || got[""] != maxFunctions*shards || entries > maxTargets+maxFunctions+1 {
		t.Errorf("%d entries, %d errors of the first function and %d without a name", entries, got["f0"], got[""])
	}
}

func TestNoisySourceDoesNotDisplaceOtherErrors(t *testing.T) {
	var fs Failures
	fs.Add(failure("quiet", "", "rare"))
	fs.Add(failure("noisy", "shard=1", "repeated"))
	fs.Add(failure("noisy", "shard=1", "repeated"))
	for i := range 1000 {
		fs.Add(failure("noisy", "shard=2", fmt.Sprint("row ", i)))
	}
	list := fs.Recent("noisy")
	if oldest := list[len(list)-1]; len(list) != maxRecentErrors || list[0].Message != "row 999" ||
		oldest.Message != "repeated" || oldest.Count != 2 || oldest.Seq != 2 || !slices.Equal(oldest.Locs, []string{"shard=1"}) {
		t.Errorf("got %+v", list)
	}
	if list := fs.Recent("quiet"); len(list) != 1 || list[0].Message != "rare" {
		t.Errorf("got %+v", list)
	}
}

func TestShortenedTextIsValid(t *testing.T) {
	for _, text := range []string{strings.Repeat("é", 1<<20), strings.Repeat("a\xff", maxMessageBytes/2), "\xff"} {
		if got := shorten(text, maxMessageBytes); got == "" || len(got) > maxMessageBytes || !utf8.ValidString(got) {
			t.Errorf("%.8q became %d bytes: %q", text, len(got), got)
		}
	}
}

func TestShardOf(t *testing.T) {
	for _, test := range []struct {
		registered, locs string
		sharded          bool
		want             string
	}{
		{"a b", "", false, ""},
		{"a", "a", true, ""},
		{"a b", "b", false, "b"},
		{"a b c", "b a c", false, "b"}, // pinned by an entry authorizer
		{"a b c", "a b c", false, ""},
		{"a b c", "a b c", true, "c"},
		{"", "resource", true, "resource"},
	} {
		if got := ShardOf(strings.Fields(test.registered), strings.Fields(test.locs), test.sharded); got != test.want {
			t.Errorf("%+v: got %q, want %v", test, got, test.want)
		}
	}
}
