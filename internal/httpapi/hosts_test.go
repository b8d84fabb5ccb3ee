package httpapi

import (
	"runtime"
	"sync"
	"testing"
	"weak"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/testkit"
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
	used := h.quotas.get("used", h.admission)
	h.quotas.get("unused", h.admission)
	testkit.Eventually(t, "the unused quota is forgotten", func() bool {
		runtime.GC()
		_, known := h.quotas.hosts.Load("unused")
		return !known
	})
	if got := h.quotas.get("used", h.admission); got != used {
		t.Errorf("a host whose quota is in use got the quota %p, want %p", got, used)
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
