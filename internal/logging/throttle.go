package logging

import (
	"maps"
	"strconv"
	"sync"
	"time"
)

const (
	maxKeys       = 1024        // per keySet
	repeatAfter   = time.Hour   // until a key is allowed again
	sweepInterval = time.Minute // minimum time between scans for expired keys
)

// Throttle limits a recurring message to one line per hour. Callers may log the other occurrences
// at debug level. The zero value is ready to use.
type Throttle struct {
	mu        sync.Mutex
	trusted   keySet
	untrusted keySet // separate, so that remote peers cannot crowd out trusted keys
}

// Allow reports whether to log the message identified by key, which it does once per hour.
func (t *Throttle) Allow(key string) bool { return t.allow(&t.trusted, key) }

// AllowUntrusted is like Allow, for messages that an unauthenticated peer can trigger or whose key
// it controls.
func (t *Throttle) AllowUntrusted(key string) bool { return t.allow(&t.untrusted, key) }

// AllowUntrustedN is like AllowUntrusted, but allows n lines per hour.
func (t *Throttle) AllowUntrustedN(key string, n int) bool {
	for i := range n {
		if t.AllowUntrusted(strconv.Itoa(i) + " " + key) {
			return true
		}
	}
	return false
}

// allow adds key to set, unless either set has it.
func (t *Throttle) allow(set *keySet, key string) bool {
	key = Truncate(key)
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if t.trusted.has(key, now) || t.untrusted.has(key, now) {
		return false
	}
	return set.add(key, now)
}

// keySet holds recently logged keys.
type keySet struct {
	loggedAt map[string]time.Time
	swept    time.Time // when expired keys were last removed
}

// has reports whether key was logged within repeatAfter.
func (s *keySet) has(key string, now time.Time) bool {
	when, ok := s.loggedAt[key]
	return ok && now.Sub(when) <= repeatAfter
}

// add records key and reports whether it may be logged. In a full set all new keys share one entry,
// so one line per hour shows that there are more.
func (s *keySet) add(key string, now time.Time) bool {
	const others = ""
	if len(s.loggedAt) >= maxKeys && now.Sub(s.swept) >= sweepInterval {
		s.swept = now
		maps.DeleteFunc(s.loggedAt, func(_ string, when time.Time) bool { return now.Sub(when) > repeatAfter })
	}
	if _, ok := s.loggedAt[key]; !ok && len(s.loggedAt) >= maxKeys {
		if key = others; s.has(key, now) {
			return false
		}
	}
	if s.loggedAt == nil {
		s.loggedAt = make(map[string]time.Time)
	}
	s.loggedAt[key] = now
	return true
}
