package job

import "github.com/mpreg/mpreg/internal/route"

// maxRehashedKey is the size in bytes of the longest key that is cheaper to hash again than to remember.
const maxRehashedKey = 128

type hashedKey struct {
	text string
	hash uint64
}

// HashKey is [route.HashKey] for the key of one of the request's commands. A key for the whole request belongs to every
// command, and a command's to each of its elements, so the hash of the latest long one is kept.
func (j *Job) HashKey(key string) uint64 {
	if len(key) <= maxRehashedKey {
		return route.HashKey(key)
	}
	latest := j.longKey.Load()
	if latest == nil || latest.text != key {
		latest = &hashedKey{key, route.HashKey(key)}
		j.longKey.Store(latest)
	}
	return latest.hash
}
