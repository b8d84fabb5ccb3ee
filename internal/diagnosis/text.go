package diagnosis

import (
	"fmt"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/health"
)

// count returns a number with its noun, such as "1 call" or "2 calls".
func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

func rate(perSecond float64) string {
	if perSecond < 0.1 {
		return "< 0.1"
	}
	return health.Number(perSecond)
}

func percent(fraction float64) string {
	if fraction < 0.01 {
		return "< 1%"
	}
	return fmt.Sprintf("%.0f%%", 100*fraction)
}

// age words the time since an event. Problems have ages rather than times of day, so that they read the same in
// every time zone. Clocks differ, so d may be negative.
func age(d time.Duration) string { return health.Duration(max(d, time.Second)) }

// after returns some names after a preposition, or "" if there are none.
func after(preposition string, names []string) string {
	if len(names) == 0 {
		return ""
	}
	return " " + preposition + " " + health.Abbreviate(names)
}

// sentences joins the parts that are not empty.
func sentences(parts ...string) string {
	return strings.Join(filter(parts, func(part string) bool { return part != "" }), " ")
}

func nodeNames(nodes []*Node) []string {
	names := make([]string, len(nodes))
	for i, n := range nodes {
		names[i] = n.Member.Name
	}
	return names
}
