package symptom

import (
	"strings"
	"testing"
	"time"
)

func TestProvidersExplainOnlyWhatFollowsTheirChange(t *testing.T) {
	var p providers
	start := time.Now()
	p.update(start.Add(-2*time.Hour), map[string]string{"a": "1", "b": "2", "c": "3", "retired": "4"})
	p.update(start.Add(-time.Hour), map[string]string{"a": "1", "b": "2", "c": "3"})
	p.update(start, map[string]string{"b": "2", "c": "3"})
	p.update(start.Add(time.Minute), map[string]string{"a": "5", "c": "3", "d": "6"})
	const events = "b left; a restarted; d started"
	for began, want := range map[time.Duration]string{-time.Minute: "", 0: events, 2 * time.Minute: events, 4 * time.Minute: ""} {
		if got := strings.Join(p.explain(start.Add(began)), "; "); got != want {
			t.Errorf("a symptom from %v: got %q, want %q", began, got, want)
		}
	}
	if got := p.explain(time.Time{}); got != nil {
		t.Errorf("a symptom of unknown age: got %q", got)
	}
}
