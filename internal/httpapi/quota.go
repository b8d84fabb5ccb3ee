package httpapi

import (
	"io"
	"net/http"
	"sync"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/logging"
)

// hostQuotas has the shares of callers that come by HTTP. Such a caller has no link, so the host that
// it calls from counts as one client.
type hostQuotas struct {
	mu    sync.Mutex
	hosts map[string]*hostQuota
}

type hostQuota struct {
	quota *admission.Quota

	calls int // that have it; guarded by the mu of webShares
}

// of returns the share of a host, until release is called.
func (w *hostQuotas) of(host string, gate *admission.Controller) (s *admission.Quota, release func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	found := w.hosts[host]
	if found == nil {
		found = &hostQuota{quota: gate.NewQuota()}
		if w.hosts == nil {
			w.hosts = make(map[string]*hostQuota)
		}
		w.hosts[host] = found
	}
	found.calls++
	return found.quota, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if found.calls--; found.calls == 0 {
			delete(w.hosts, host)
		}
	}
}

// countedBody is the body of a request, whose bytes count among those that the node holds as they
// arrive.
type countedBody struct {
	io.Reader

	gate  *admission.Controller
	share *admission.Quota
	held  int64
}

func (b *countedBody) Read(p []byte) (n int, err error) {
	n, err = b.Reader.Read(p)
	if e := b.gate.ReceiveBytes(b.share, int64(n)); e != nil {
		return n, e
	}
	b.held += int64(n)
	return n, err
}

// release takes back what Read has counted.
func (b *countedBody) release() { b.gate.AddBytes(b.share, -b.held) }

// begin gives the call its share of the node. end has to be called when the call has ended.
func (c *httpCall) begin() (end func()) {
	of, release := c.server.webShares.of(logging.HostOf(c.r.RemoteAddr), c.server.gate)
	c.share = of
	c.body = &countedBody{Reader: http.MaxBytesReader(c.w, c.r.Body, c.server.node.Config.MaxMessageBytes), gate: c.server.gate, share: of}
	return func() {
		c.body.release()
		release()
	}
}
