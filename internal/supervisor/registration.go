package supervisor

import "time"

// A worker may register its functions in several HELLOs, and nothing marks the last one. So a new process is
// compared with the one that it replaces.

const (
	// probation is how long a new process must outlive its last HELLO. A program that fails right after
	// registering has not started either.
	probation = time.Second

	// minPatience is how long a new process may take for its next HELLO while it lacks functions of the old one.
	// After that, they count as removed from the code.
	minPatience = 10 * time.Second

	// maxStartup is how long after its first HELLO further functions count as part of a process's start.
	maxStartup = 5 * time.Minute
)

// registration is the history of a process's HELLOs. The zero value has none.
type registration struct {
	first  time.Time
	last   time.Time // of the latest one within maxStartup that added functions
	offers int       // the most that it has had
}

// record notes a HELLO after which the process has the given number of offers.
func (r *registration) record(offers int) {
	if offers <= r.offers {
		return
	}
	now := time.Now()
	if r.offers == 0 {
		r.first = now
	}
	if now.Sub(r.first) <= maxStartup {
		r.last = now
	}
	r.offers = offers
}

// complete reports whether a new process can be taken to have registered all its functions. lacking says
// whether it lacks some of old, which may have needed long for them too.
func (r *registration) complete(old registration, lacking bool) bool {
	switch {
	case r.offers == 0:
		return false
	case lacking:
		return time.Since(r.last) >= minPatience+2*old.last.Sub(old.first)
	}
	return time.Since(r.last) >= probation
}
