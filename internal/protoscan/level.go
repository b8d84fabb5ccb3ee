package protoscan

import (
	"sync"
	"time"
)

// A Level says which messages of a call are in the binary codec. A caller starts with the first, and takes the next whenever
// the call is rejected for lack of the codec or a type. A message with unknown fields is binary at every level.
type Level uint8

// The levels.
const (
	AllBinary     Level = iota
	BinaryResults       // for a node that lacks the types of the arguments, such as one that runs workers
	NoneBinary          // for a node that lacks the codec
)

// levelTTL is how long a caller keeps to a lower level. Each new trial costs a rejected call.
const levelTTL = 5 * time.Minute

// Levels remembers the level that has worked for each function. The zero value is ready to use, and safe for concurrent use.
type Levels struct{ byKey sync.Map }

type remembered struct {
	level Level
	since time.Time
}

// Get returns the level with which to start a call.
func (l *Levels) Get(key string) Level {
	value, _ := l.byKey.Load(key)
	if r, ok := value.(remembered); ok && time.Since(r.since) < levelTTL {
		return r.level
	}
	return AllBinary
}

// Set records that a call has needed level.
func (l *Levels) Set(key string, level Level) { l.byKey.Store(key, remembered{level, time.Now()}) }
