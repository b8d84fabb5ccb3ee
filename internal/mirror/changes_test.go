package mirror_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/mirror"
)

func TestNewLocationIsAChange(t *testing.T) {
	noon := time.Date(2020, 1, 1, 12, 0, 0, 0, time.UTC)
	got := changesOf(t, &noon, func(at *time.Time) { *at = at.In(time.FixedZone("", 3600)) })
	if want := []mirror.Path{{"1", "*"}}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Goroutines may share a map while each passes it to a method that writes only through one of its pointers.
func TestChangeBehindEntryLeavesMapAlone(t *testing.T) {
	target := new(pair)
	v := map[string]*pair{"a": target}
	m := map[string]*pairMirror{"a": {A: 1}}
	// Such a write stores what the map already has, so only a reader can notice it. Unless the race detector is on,
	// that takes many attempts.
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for v["a"] == target {
			select {
			case <-stop:
				return
			default:
			}
		}
	}()
	defer func() {
		close(stop)
		<-stopped
	}()
	plan := planFor[map[string]*pair, map[string]*pairMirror](t)
	for range 20_000 {
		if err := plan.Apply(reflect.ValueOf(v), reflect.ValueOf(m), []mirror.Path{{`"a"`, "*", "a"}}); err != nil || target.A != 1 {
			t.Fatalf("got %v and %+v", err, *target)
		}
	}
}
