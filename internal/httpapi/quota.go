package httpapi

import (
	"io"
	"net/http"
	"sync"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/logging"
)

// hostQuotas holds the quotas of HTTP callers. They have no link, so each host counts as one
// client.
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
		entry = &hostQuota{quota: admission.NewQuota()}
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

// countedBody charges the bytes of a request body to the node and the quota as they arrive.
type countedBody struct {
	io.Reader

	admission *admission.Controller
	quota     *admission.Quota
	held      int64
}

func (b *countedBody) Read(p []byte) (n int, err error) {
	n, err = b.Reader.Read(p)
	if e := b.admission.ReceiveBytes(b.quota, int64(n)); e != nil {
		return n, e
	}
	b.held += int64(n)
	return n, err
}

// release returns the bytes that Read charged.
func (b *countedBody) release() { b.admission.AddBytes(b.quota, -b.held) }

// acquireQuota attaches the host's quota to the call. Call end when the call has finished.
func (c *httpCall) acquireQuota() (end func()) {
	quota, release := c.handler.quotas.acquire(logging.HostOf(c.r.RemoteAddr), c.handler.admission)
	c.quota = quota
	c.body = &countedBody{
		Reader:    http.MaxBytesReader(c.w, c.r.Body, c.handler.node.Config.MaxMessageBytes),
		admission: c.handler.admission,
		quota:     quota,
	}
	return func() {
		c.body.release()
		release()
	}
}
