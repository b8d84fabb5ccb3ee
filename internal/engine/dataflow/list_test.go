package dataflow

import (
	"sync/atomic"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

// mapAndUse is a graph that maps over the result of a, and passes the results on.
var mapAndUse = []wire.Command{command("a", "f"), enginetest.Map("m", "f", "a"), command("c", "f", "m")}

// finishMap runs the map of mapAndUse over two items.
func (f *fixture) finishMap(results ...codec.Value) {
	f.t.Helper()
	f.finish(0, enginetest.JSON("[1,2]"), false)
	l, err := new(f.Consumer(f.Record(1))).NewList(nil, nil)
	if err != nil || l.Len() != 2 {
		f.t.Fatalf("%d elements, %v", l.Len(), err)
	}
	for i, want := range []string{"1", "2"} {
		if got := f.resolve(l.Element(i)).Args[0].String(); got != want {
			f.t.Errorf("element %d gets %s, want %s", i, got, want)
		}
		if err := l.Store(&Outcome{Record: l.Element(i), Value: results[i]}); err != nil {
			f.t.Fatal(err)
		}
	}
	o := Outcome{Record: f.Record(1)}
	l.End(&o)
	f.finish(1, o.Value, false)
}

func TestSmallResultsAreGathered(t *testing.T) {
	withTable(t, mapAndUse, func(t *testing.T, f *fixture) {
		f.finishMap(enginetest.JSON("3"), enginetest.JSON("4"))
		if in := f.resolve(f.Record(2)); in.Args[0].String() != "[3,4]" || in.Splices != nil {
			t.Errorf("got %+v, want [3,4]", in)
		}
	})
}

func TestLeasedElementsStayWhereTheyAre(t *testing.T) {
	withTable(t, mapAndUse, func(t *testing.T, f *fixture) {
		f.finishMap(enginetest.JSON("3"), f.holder.Lease(1))
		splices := f.resolve(f.Record(2)).Splices
		if last := splices[len(splices)-1]; last.Command != "m[1]" || wire.LeaseOf(last.Value).Node != "holder" {
			t.Errorf("got %+v, want a splice for m[1]", splices)
		}
		f.wantNotices()
		f.finish(2, enginetest.JSON("7"), false)
		f.wantNotices("release")
	})
}

func TestMapNeedsList(t *testing.T) {
	withTable(t, mapAndUse, func(t *testing.T, f *fixture) {
		f.finish(0, enginetest.JSON("7"), false)
		l, err := new(f.Consumer(f.Record(1))).NewList(nil, nil)
		testkit.WantError(t, "call", err, rpcerr.InvalidArgument, rpcerr.ExecutedNo)
		if l.Len() != 0 {
			t.Errorf("%d elements, want none", l.Len())
		}
	})
}

func TestListFailsOnceItExceedsResponse(t *testing.T) {
	withTable(t, []wire.Command{enginetest.AtEach("a", "f", "shard=*")}, func(t *testing.T, f *fixture) {
		f.job.Node.Config.MaxMessageBytes = 100
		l, _ := new(f.Consumer(f.Record(0))).NewList([]string{"shard=1", "shard=2", "shard=3"}, nil)
		if err := l.Store(&Outcome{Record: l.Element(0), Value: large}); err != nil {
			t.Fatal(err)
		}
		testkit.WantError(t, "call", l.Store(&Outcome{Record: l.Element(1), Value: large}), rpcerr.ResourceExhausted, rpcerr.ExecutedYes)
	})
}

func TestRejectedFanOutUsesNoElements(t *testing.T) {
	var total atomic.Int64
	if !reserveElements(&total, wire.MaxElements-1) || reserveElements(&total, 2) || !reserveElements(&total, 1) {
		t.Error("want room for one more element, but not for two")
	}
}
