package httpapi

import (
	"runtime"
	"strings"
	"sync"
	"weak"

	"github.com/mpreg/mpreg/internal/admission"
)

// hostQuotas holds the quotas of HTTP callers. They have no link, so the callers of each host
// share one. It holds them weakly, because a reference count would be written by all calls from a proxy.
type hostQuotas struct {
	hosts sync.Map // of string to weak.Pointer[admission.Quota]
}

// get returns the quota of host, which stays the same for as long as anything refers to it.
func (q *hostQuotas) get(host string, controller *admission.Controller) *admission.Quota {
	for {
		entry, _ := q.hosts.Load(host)
		if pointer, ok := entry.(weak.Pointer[admission.Quota]); ok {
			if quota := pointer.Value(); quota != nil {
				return quota
			}
			q.hosts.CompareAndDelete(host, entry) // its cleanup has yet to run
		}
		if quota := controller.NewSharedQuota(); q.add(strings.Clone(host), quota) {
			return quota
		}
	}
}

// add makes quota that of host. It reports false if host has one.
func (q *hostQuotas) add(host string, quota *admission.Quota) bool {
	pointer := weak.Make(quota)
	if _, exists := q.hosts.LoadOrStore(host, pointer); exists {
		return false
	}
	runtime.AddCleanup(quota, func(host string) { q.hosts.CompareAndDelete(host, pointer) }, host)
	return true
}
