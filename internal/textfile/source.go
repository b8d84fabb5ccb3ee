package textfile

import (
	"log/slog"
	"os"
	"slices"
	"sync/atomic"
	"time"
)

// checkInterval is the minimum time between checks for changed files, so that a burst of
// connections does not cause a burst of system calls.
const checkInterval = time.Second

// Source holds a value loaded from files and reloads it when they change, so that a
// certificate or token can be rotated without a restart. It is safe for concurrent use.
type Source[T any] struct {
	names   []string
	load    func() (T, error)
	current atomic.Pointer[snapshot[T]]

	// checking is nil unless a goroutine is checking the files. The channel is closed when that check has ended.
	checking atomic.Pointer[chan struct{}]
}

// snapshot is the value and the state of the files at the time of one check.
type snapshot[T any] struct {
	value     T
	checkedAt time.Time
	files     []os.FileInfo // nil entries are missing files
	failure   error         // why value is older than files; nil if it is current
}

// A flawed value is in effect although part of its files is not. Flaw returns the reason, or nil.
type flawed interface{ Flaw() error }

// Open returns a Source whose value load builds from the named files. It calls load once
// and returns its error. After an error, the Source is usable and tries again at every check.
func Open[T any](load func() (T, error), names ...string) (*Source[T], error) {
	s := &Source[T]{names: names, load: load}
	v := &snapshot[T]{checkedAt: time.Now(), files: s.stat()}
	v.value, v.failure = load()
	s.current.Store(v)
	return s, v.failure
}

// Latest returns the current value, checking the files for changes at most once per
// second. If a reload fails, for example because only one of two files has been replaced
// so far, Latest keeps the previous value and tries again at every check: the cause may be
// one that leaves the files unchanged, such as their permissions or another file.
func (s *Source[T]) Latest(log *slog.Logger) T {
	if time.Since(s.current.Load().checkedAt) >= checkInterval {
		s.tryUpdate(log)
	}
	return s.Loaded()
}

// Loaded returns the value of the last check, without reading the clock.
func (s *Source[T]) Loaded() T { return s.current.Load().value }

// Refresh is like Latest, but does not miss a change of the last second. If the files are unchanged, it costs a system call
// for each. If they are being reloaded, it waits for the result, which all who wait share.
func (s *Source[T]) Refresh(log *slog.Logger) T {
	for !slices.EqualFunc(s.stat(), s.current.Load().files, unchanged) {
		if s.tryUpdate(log) {
			return s.Loaded()
		}
		if done := s.checking.Load(); done != nil {
			<-*done
		}
	}
	return s.Latest(log)
}

// tryUpdate checks the files, and reports false if another goroutine is doing that. So load never runs concurrently.
func (s *Source[T]) tryUpdate(log *slog.Logger) bool {
	done := make(chan struct{})
	if !s.checking.CompareAndSwap(nil, &done) {
		return false
	}
	defer close(done)
	defer s.checking.Store(nil)
	s.current.Store(s.check(s.current.Load(), log))
	return true
}

// check returns the successor of last. It logs each failure once per version of the files.
func (s *Source[T]) check(last *snapshot[T], log *slog.Logger) *snapshot[T] {
	next := &snapshot[T]{value: last.value, checkedAt: time.Now(), files: s.stat()}
	changed := !slices.EqualFunc(next.files, last.files, unchanged)
	if !changed && last.failure == nil {
		return next
	}
	value, err := s.load()
	if err == nil {
		next.value = value
		log.Info("reloaded changed files", "files", s.names)
		if f, ok := any(value).(flawed); ok && f.Flaw() != nil {
			log.Warn("some reloaded settings are not in effect", "files", s.names, "err", f.Flaw())
		}
	} else if changed || err.Error() != last.failure.Error() {
		log.Warn("cannot reload changed files; keeping the previous contents", "files", s.names, "err", err)
	}
	next.failure = err
	return next
}

func (s *Source[T]) stat() []os.FileInfo {
	files := make([]os.FileInfo, len(s.names))
	for i, name := range s.names {
		if info, err := os.Stat(name); err == nil {
			// Windows looks up a file's identity by its name at the first comparison, which must precede a replacement.
			_ = os.SameFile(info, info)
			files[i] = info
		}
	}
	return files
}

// unchanged reports whether a and b describe the same version of a file. It also compares
// identity, because a replacement can have the same size and modification time.
func unchanged(a, b os.FileInfo) bool {
	if a == nil || b == nil {
		return a == nil && b == nil
	}
	// A pipe has no versions: writing changes its time, and opening it again would wait for another writer.
	if a.Mode()&os.ModeNamedPipe != 0 {
		return os.SameFile(a, b)
	}
	return a.Size() == b.Size() && a.ModTime().Equal(b.ModTime()) && os.SameFile(a, b)
}

// Stale reports whether the current contents of the files are not fully in effect.
func (s *Source[T]) Stale(log *slog.Logger) bool {
	f, ok := any(s.Latest(log)).(flawed)
	return ok && f.Flaw() != nil || s.current.Load().failure != nil
}
