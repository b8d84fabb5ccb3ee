package httpapi

import (
	"runtime"
	"sync"
	"testing"
	"weak"

	"github.com/mpreg/mpreg/internal/admission"
)

func TestHostQuotaLastsWhileInUse(t *testing.T) {
	h := newTestHandler()
	var quotas [8]*admission.Quota
	var running sync.WaitGroup
	for i := range quotas {
		running.Go(func() { quotas[i] = h.quotas.get("a", h.admission) })
	}
	running.Wait()
	runtime.GC()
	want := h.quotas.get("a", h.admission)
	for _, quota := range quotas {
		if quota != want {
			t.Errorf("one host has the quotas %p and %p", quota, want)
		}
	}
	if h.quotas.get("b", h.admission) == want {
		t.Error("two hosts share a quota")
	}
}

func TestUnusedHostQuotaIsForgotten(t *testing.T) {
	h := newTestHandler()
	h.quotas.get("a", h.admission)
	for known := true; known; _, known = h.quotas.hosts.Load("a") {
		runtime.GC()
	}
}

func TestHostQuotaIsReplacedBeforeItsCleanup(t *testing.T) {
	h := newTestHandler()
	h.quotas.hosts.Store("a", weak.Pointer[admission.Quota]{})
	quota := h.quotas.get("a", h.admission)
	if again := h.quotas.get("a", h.admission); quota == nil || again != quota {
		t.Errorf("got the quotas %p and %p", quota, again)
	}
}
