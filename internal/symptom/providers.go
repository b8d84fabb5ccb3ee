package symptom

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/health"
)

// Events that are at most relatedWithin apart may be related, as the steps of a deployment and its symptoms are.
const relatedWithin = 2 * time.Minute

// providers remembers the latest change to the nodes and workers that run a function. The zero value is ready.
type providers struct {
	before, current map[string]string // IDs, by name
	began, ended    time.Time
}

func (p *providers) update(now time.Time, current map[string]string) {
	if p.current != nil && !maps.Equal(p.current, current) {
		if now.Sub(p.ended) > relatedWithin {
			p.before = p.current
			p.began = now
		}
		p.ended = now
	}
	p.current = current
}

// explain describes the change if it may have caused a symptom that began at some time. Otherwise it returns "".
func (p *providers) explain(since time.Time) string {
	if p.began.Sub(since) > grace || since.Sub(p.ended) > relatedWithin {
		return ""
	}
	names := make(map[string][]string) // by what they did
	for name, id := range p.before {
		if p.current[name] == "" {
			names["left"] = append(names["left"], name)
		} else if p.current[name] != id {
			names["restarted"] = append(names["restarted"], name)
		}
	}
	for name := range p.current {
		if p.before[name] == "" {
			names["joined"] = append(names["joined"], name)
		}
	}
	var events []string
	for _, verb := range slices.Sorted(maps.Keys(names)) {
		events = append(events, health.Abbreviate(names[verb])+" "+verb)
	}
	return strings.Join(events, "; ")
}

// followProviders updates the providers of some functions. A node knows only its own workers.
func (m *Monitor) followProviders(functions []string) {
	workers := m.Sessions.Workers().ByFunction()
	for _, function := range functions {
		current := make(map[string]string)
		nodes, _ := m.Cluster.Providers(false, function) // only locs can be invalid
		for _, n := range nodes {
			current[n.Name] = n.ID
		}
		for _, w := range workers[function] {
			name := "worker " + m.Supervisor.Name(w)
			current[name] = name
		}
		m.mu.Lock()
		p := m.providers[function]
		p.update(time.Now(), current)
		m.providers[function] = p
		m.mu.Unlock()
	}
}

// providerChanges returns the changes that may have caused some symptoms. By themselves they are normal.
func (m *Monitor) providerChanges(symptoms []health.Symptom) (list []health.Symptom) {
	m.mu.Lock()
	defer m.mu.Unlock()
	explained := make(map[string]bool)
	for i := range symptoms {
		s := &symptoms[i]
		p := m.providers[s.Function]
		if events := p.explain(s.Since); events != "" && !explained[s.Function] {
			explained[s.Function] = true
			list = append(list, health.Symptom{Kind: health.Providers, Subject: s.Function, Function: s.Function, Summary: events, Since: p.began})
		}
	}
	return list
}
