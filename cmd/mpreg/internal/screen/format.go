package screen

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
)

// ByteSize returns a number of bytes for people, in units of 1024.
func ByteSize(n int64) string {
	const units = "KMGT"
	if n < 1<<10 {
		return strconv.FormatInt(n, 10) + " B"
	}
	size, unit := float64(n)/(1<<10), 0
	for size >= 1<<10 && unit < len(units)-1 {
		size /= 1 << 10
		unit++
	}
	return fmt.Sprintf("%.1f %ciB", size, units[unit])
}

// Milliseconds returns d as the JSON output has it.
func Milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1e3 }

// Seconds converts a number of seconds from the JSON of a node.
func Seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// BriefMS is [Brief] for milliseconds.
func BriefMS(ms float64) string { return Brief(Seconds(ms / 1e3)) }

// Age says in the largest unit how long ago a time was. It is empty if the time
// is not known. The node's clock may be ahead of this machine's.
func Age(since, now time.Time) string {
	if since.IsZero() {
		return ""
	}
	d := max(0, now.Sub(since))
	switch {
	case d < time.Minute:
		return strconv.Itoa(int(d.Seconds())) + "s"
	case d < time.Hour:
		return strconv.Itoa(int(d.Minutes())) + "m"
	case d < 48*time.Hour:
		return strconv.Itoa(int(d.Hours())) + "h"
	}
	return strconv.Itoa(int(d.Hours()/24)) + "d"
}

// Counted returns a phrase such as "1 node" or "2 nodes".
func Counted(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// MemberCounts lists the numbers of members by state, such as "3 alive, 1 dead".
func MemberCounts(byState map[string]int) string {
	var counts []string
	for _, state := range []string{"alive", "suspect", "left", "dead"} {
		if n := byState[state]; n > 0 {
			counts = append(counts, strconv.Itoa(n)+" "+state)
		}
	}
	return strings.Join(counts, ", ")
}

// Registration returns a function with its locs as one word, such as train[big,gpu].
func Registration(name string, locs []string) string {
	if len(locs) == 0 {
		return name
	}
	return name + "[" + strings.Join(locs, ",") + "]"
}

// Encoder returns a JSON encoder that leaves <, > and & as they are.
func Encoder(w io.Writer) *json.Encoder {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	return e
}

// Where lists the first few of some locs or nodes after a preposition, or returns "" if there are none.
func Where(preposition string, names []string) string {
	const maxNames = 3
	switch {
	case len(names) == 0:
		return ""
	case len(names) > maxNames:
		return fmt.Sprintf("%s %s and %d more", preposition, strings.Join(names[:maxNames], ", "), len(names)-maxNames)
	}
	return preposition + " " + strings.Join(names, ", ")
}
