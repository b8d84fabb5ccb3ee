package logging

import (
	"maps"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	maxLogged  = 1024        // how many texts a loggedTexts remembers
	logAgain   = time.Hour   // after this time a text is logged again
	sweepEvery = time.Minute // the shortest pause between two searches for texts that can be forgotten
)

// Throttle remembers what was logged, so that a failure that goes on and on costs one line
// an hour. The caller may log the other occurrences for debugging. The zero logOnce is
// ready to use. It is safe for concurrent use.
type Throttle struct {
	mu     sync.Mutex
	ours   loggedTexts // about what this node does
	theirs loggedTexts // about what strangers do: apart, so that strangers can't fill the room for ours
}

// loggedTexts are texts that were logged within the last hour.
type loggedTexts struct {
	when  map[string]time.Time // when each text was logged
	swept time.Time            // when old texts were last removed
}

// Allow reports whether a text comes for the first time in an hour.
func (s *Throttle) Allow(text string) bool { return s.note(&s.ours, text) }

// AllowUntrusted is like first, for failures that strangers can cause. The text may come from a
// stranger.
func (s *Throttle) AllowUntrusted(text string) bool { return s.note(&s.theirs, text) }

// AllowUntrustedN is onceOf for a text that is worth several lines an hour.
func (s *Throttle) AllowUntrustedN(text string, most int) bool {
	for i := range most {
		if s.AllowUntrusted(strconv.Itoa(i) + " " + text) {
			return true
		}
	}
	return false
}

// note reports whether neither ours nor theirs has the text, and adds it to texts.
func (s *Throttle) note(texts *loggedTexts, text string) bool {
	text = Truncate(text)
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if s.ours.has(text, now) || s.theirs.has(text, now) {
		return false
	}
	return texts.add(text, now)
}

// has reports whether the text was logged within the last hour.
func (t *loggedTexts) has(text string, now time.Time) bool {
	when, ok := t.when[text]
	return ok && now.Sub(when) <= logAgain
}

// add adds a text, and reports whether it may be logged. When there are maxLogged texts,
// all further ones count as the same text: one line an hour shows that there are others.
func (t *loggedTexts) add(text string, now time.Time) bool {
	const others = ""
	if len(t.when) >= maxLogged && now.Sub(t.swept) >= sweepEvery {
		t.swept = now
		maps.DeleteFunc(t.when, func(_ string, when time.Time) bool { return now.Sub(when) > logAgain })
	}
	if _, ok := t.when[text]; !ok && len(t.when) >= maxLogged {
		if text = others; t.has(text, now) {
			return false
		}
	}
	if t.when == nil {
		t.when = make(map[string]time.Time)
	}
	t.when[text] = now
	return true
}

// HostOf returns the host of an address that has a port.
func HostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}

// Truncate shortens a text from a stranger to at most 256 bytes, before it is logged or kept.
func Truncate(text string) string { return TruncateTo(text, 256) }

func TruncateTo(text string, most int) string {
	if len(text) <= most {
		return text
	}
	return strings.ToValidUTF8(strings.Clone(text[:most]), "")
}
