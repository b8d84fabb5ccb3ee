package supervisor

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"testing"
	"testing/synctest"
	"time"
)

var defaultTiming = timing{15 * time.Second, 10 * time.Second}

// TestSilence checks when a silent worker is found hung, with the default settings.
func TestSilence(t *testing.T) {
	const (
		always     = time.Hour
		never      = 0
		unmeasured = -1
	)
	for name, test := range map[string]struct {
		works, wanted time.Duration // until when
		disconnected  bool
		want          time.Duration
	}{
		"computes for a caller":             {works: always, wanted: always, want: never},
		"frozen without calls":              {want: 25 * time.Second},
		"deadlocked until a timeout":        {wanted: time.Minute, want: 65 * time.Second},
		"deadlocked without a timeout":      {wanted: always, want: 150 * time.Second},
		"computes and then deadlocks":       {works: 10 * time.Minute, wanted: always, want: 750 * time.Second},
		"loops after a timeout":             {works: always, wanted: time.Minute, want: 210 * time.Second},
		"abandoned and then deadlocked":     {works: time.Minute, want: 70 * time.Second},
		"unmeasured with a caller":          {works: unmeasured, wanted: always, want: never},
		"unmeasured without a caller":       {works: unmeasured, want: 150 * time.Second},
		"disconnected and idle":             {disconnected: true, want: 150 * time.Second},
		"disconnected and loading":          {disconnected: true, works: always, want: never},
		"disconnected on an unknown system": {disconnected: true, works: unmeasured, want: never},
	} {
		var s silence
		meter := func() (time.Duration, bool) {
			return min(s.length, test.works)/10 + s.length/50, test.works != unmeasured // waiting threads use a little
		}
		pending := func() (calls []string) {
			if s.length <= test.wanted {
				calls = append(calls, "first")
			}
			if s.overdue {
				calls = append(calls, "sent later")
			}
			return calls
		}
		var got time.Duration
		for got == never && s.length < always {
			var err error
			if test.disconnected {
				err = s.extendDisconnected(defaultTiming, meter)
			} else {
				err = s.extend(defaultTiming, meter, pending)
			}
			if errors.Is(err, errHung) {
				got = s.length
			}
		}
		if got != test.want {
			t.Errorf("%s: hung after %v, want %v", name, got, test.want)
		}
	}
}

func TestTimingEnabled(t *testing.T) {
	for settings, want := range map[timing]bool{
		defaultTiming: true, {-1, time.Second}: false, {time.Second, -1}: false, {time.Second, math.MaxInt64}: false,
	} {
		if got := settings.enabled(); got != want {
			t.Errorf("%v: got %t, want %v", settings, got, want)
		}
	}
}

// TestLoadingIsNotHung checks that an idle process without a connection is hung only if it has
// registered before.
func TestLoadingIsNotHung(t *testing.T) {
	for loaded, want := range map[bool]error{false: nil, true: errHung} {
		synctest.Test(t, func(t *testing.T) {
			c := new(connections)
			c.loaded = loaded
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			err := c.watch(ctx, slog.New(slog.DiscardHandler), defaultTiming, func() (time.Duration, bool) { return 0, true })
			if !errors.Is(err, want) {
				t.Errorf("loaded %t: got %v, want %v", loaded, err, want)
			}
		})
	}
}
