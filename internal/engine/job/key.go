package job

import "github.com/mpreg/mpreg/internal/route"

// maxRehashedKey is the size in bytes of the longest key that is cheaper to hash again than to remember.
const maxRehashedKey = 128

type hashedKey struct {
	text string
	hash uint64
}

// HashKey is [route.HashKey] for the routing key of one of the request's commands. It caches the hash of the latest
// long key, because keys repeat: a request's key applies to every command, and a fan-out's key to every element.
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
