package codec_test

import (
	"math"
	"reflect"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/mpreg/mpreg/codec"
)

// TestDurationBoundsAsText complements TestIntegerBounds, which has durations in nanoseconds.
func TestDurationBoundsAsText(t *testing.T) {
	typ := reflect.TypeFor[time.Duration]()
	for text, want := range map[string]any{
		"-2562047h47m16.854775809s": rejected,
		"-2562047h47m16.854775808s": time.Duration(math.MinInt64),
		"2562047h47m16.854775807s":  time.Duration(math.MaxInt64),
		"2562047h47m16.854775808s":  rejected,
	} {
		for _, input := range textInputs(text) {
			checkBound(t, typ, input, want)
			checkKeyBound(t, typ, input, want)
		}
	}
}

// RFC 3339 has the years 0 to 9999.
var (
	firstTime  = time.Date(0, time.January, 1, 0, 0, 0, 0, time.UTC)
	lastDay    = time.Date(9999, time.December, 31, 0, 0, 0, 0, time.UTC)
	lastSecond = lastDay.Add(24*time.Hour - time.Second)
	lastTime   = lastDay.Add(24*time.Hour - time.Nanosecond)
)

func TestTimeBoundsAsText(t *testing.T) {
	typ := reflect.TypeFor[time.Time]()
	for text, want := range map[string]any{
		"-0001-12-31T23:59:59.999999999Z": rejected,
		"0000-01-01T00:00:00Z":            firstTime,
		"9999-12-31T23:59:59.999999999Z":  lastTime,
		"9999-12-31T24:00:00Z":            rejected,
		"10000-01-01T00:00:00Z":           rejected,
	} {
		tagged := cborInput(cbor.Tag{Number: 0, Content: text})
		checkBound(t, reflect.TypeFor[any](), tagged, want)
		for _, input := range append(textInputs(text), tagged) {
			checkBound(t, typ, input, want)
			checkKeyBound(t, typ, input, want)
		}
	}
}

func TestTimeBoundsAsSeconds(t *testing.T) {
	seconds := func(n any) codec.Value { return cborInput(cbor.Tag{Number: 1, Content: n}) }
	first := firstTime.Unix()
	last := lastSecond.Unix()
	cases := []boundCase{
		{seconds(int64(math.MinInt64)), rejected},
		{seconds(first - 1), rejected},
		{seconds(float64(first) - 0.5), rejected},
		{seconds(first), firstTime},
		{seconds(float64(first)), firstTime},
		{seconds(last), lastSecond},
		{seconds(float64(last) + 0.5), lastSecond.Add(time.Second / 2)},
		{seconds(last + 1), rejected},
		{seconds(float64(last + 1)), rejected},
		{seconds(int64(math.MaxInt64)), rejected},
		{seconds(uint64(math.MaxUint64)), rejected},
	}
	checkBounds[time.Time](t, cases)
	checkBounds[any](t, cases)
}

func TestTimeBoundsAsDates(t *testing.T) {
	date := func(text string) codec.Value { return cborInput(cbor.Tag{Number: 1004, Content: text}) }
	checkBounds[time.Time](t, []boundCase{
		{date("-001-12-31"), rejected},
		{date("0000-01-01"), firstTime},
		{date("9999-12-31"), lastDay},
		{date("9999-12-32"), rejected},
		{date("10000-01-01"), rejected},
	})
}
