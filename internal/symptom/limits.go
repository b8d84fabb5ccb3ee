package symptom

import (
	"fmt"
	"strconv"
	"time"

	"github.com/mpreg/mpreg/internal/health"
	"github.com/mpreg/mpreg/internal/memlimit"
)

// A resource is near its limit from nearLimit of it, and critical from atLimit.
const (
	nearLimit = 0.85
	atLimit   = 0.98
)

// It is also near if it has grown by half over leakMinutes or more, at a rate that exhausts it within warningMinutes.
const (
	leakMinutes    = 3
	warningMinutes = 20
)

// usage is how much of a resource is used. A limit of 0 is none, or is unknown.
type usage struct{ used, limit int64 }

func (u usage) share() float64 {
	if u.limit <= 0 {
		return 0
	}
	return float64(u.used) / float64(u.limit)
}

// A resource is something of which a node or worker has a limited amount.
type resource struct {
	subject, name, unit string
	usage
}

func (m *Monitor) resources() []resource {
	cfg, root := &m.Node.Config, memlimit.SystemRoot()
	running, bytes := m.Admission.Usage()
	list := []resource{
		{"memory", "Memory", " MiB", mebibytes(closest(memlimit.Cgroups(root)))},
		{"process_memory", "The memory of the process (ulimit)", " MiB", mebibytes(ownUlimit(root))},
		{"heap", "The Go heap (GOMEMLIMIT)", " MiB", mebibytes(liveHeap())},
		{"file_descriptors", "The number of file descriptors", "", fileDescriptors(root, "self")},
		{"links", "The number of connections (MPREG_MAX_LINKS)", "", usage{int64(m.Sessions.Len()), int64(cfg.MaxLinks)}},
		{"in_flight", "The number of requests (MPREG_MAX_IN_FLIGHT)", "", usage{running, int64(cfg.MaxInFlight)}},
		{"in_flight_bytes", "The memory of requests (MPREG_MAX_IN_FLIGHT_BYTES)", " bytes", usage{bytes, cfg.MaxInFlightBytes}},
	}
	for id, command := range m.Supervisor.Processes() {
		pid := strconv.Itoa(id)
		worker := "worker " + command + " (pid " + pid + ")"
		list = append(list,
			resource{"worker_memory", "The memory of " + worker, " MiB", mebibytes(closest(memlimit.Ulimits(root, pid)))},
			resource{"worker_file_descriptors", "The number of file descriptors of " + worker, "", fileDescriptors(root, pid)})
	}
	return list
}

func (m *Monitor) limits() []health.Symptom {
	resources := m.resources()
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.growth.symptoms(resources)
}

func (m *Monitor) followGrowth() {
	resources := m.resources()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.growth = m.growth.with(resources)
}

// growth holds the use of each resource in each minute since it began to rise, by its name.
type growth map[string][]int64

func (g growth) with(resources []resource) growth {
	next := make(growth, len(resources))
	for _, r := range resources {
		past := g[r.name]
		switch {
		case len(past) > 0 && r.used <= past[len(past)-1]:
			past = nil
		case len(past) >= int(memory/time.Minute):
			past = past[1:]
		}
		next[r.name] = append(past, r.used)
	}
	return next
}

// perMinute returns the least that r has grown in each of the latest minutes. Neither noise nor a single step is a leak.
func (g growth) perMinute(r resource) int64 {
	past := g[r.name]
	if len(past) <= leakMinutes || 2*r.used < 3*past[0] {
		return 0
	}
	least := r.used
	for i := len(past) - leakMinutes; i < len(past); i++ {
		least = min(least, past[i]-past[i-1])
	}
	return least
}

func (g growth) symptoms(resources []resource) (list []health.Symptom) {
	for _, r := range resources {
		rate := g.perMinute(r)
		if r.limit <= 0 || r.share() < nearLimit && r.used+rate*warningMinutes < r.limit {
			continue
		}
		detail := fmt.Sprintf("%d of %d%s are in use.", r.used, r.limit, r.unit)
		if rate > 0 {
			detail += fmt.Sprintf(" That grows by %d%s a minute.", rate, r.unit)
		}
		list = append(list, health.Symptom{
			Kind: health.Limit, Subject: r.subject, Critical: r.share() >= atLimit, Summary: r.name + " is near its limit", Detail: detail,
		})
	}
	return list
}

func mebibytes(u usage) usage { return usage{u.used >> 20, u.limit >> 20} }
