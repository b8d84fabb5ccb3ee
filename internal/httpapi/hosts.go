package httpapi

import (
	"sync"

	"github.com/mpreg/mpreg/internal/admission"
)

// hostQuotas holds the quotas of HTTP callers. They have no link, so the callers of each host
// share one.
type hostQuotas struct {
	mu    sync.Mutex
	hosts map[string]*hostQuota
}

type hostQuota struct {
	quota *admission.Quota

	refs int // guarded by hostQuotas.mu
}

// acquire returns the quota of host, which is valid until release is called.
func (q *hostQuotas) acquire(host string, admission *admission.Controller) (quota *admission.Quota, release func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	entry := q.hosts[host]
	if entry == nil {
		entry = &hostQuota{quota: admission.NewSharedQuota()}
		if q.hosts == nil {
			q.hosts = make(map[string]*hostQuota)
		}
		q.hosts[host] = entry
	}
	entry.refs++
	return entry.quota, func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		if entry.refs--; entry.refs == 0 {
			delete(q.hosts, host)
		}
	}
}
