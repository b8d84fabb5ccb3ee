package cluster

import (
	"maps"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/health"
	"github.com/mpreg/mpreg/internal/wire"
)

// A node lists its certificates in its catalog. Once its own has expired, nobody can connect to ask it, but its open
// links still carry gossip.

// ownCertificates is what this node's catalog says of them. It is guarded by Cluster.mu.
type ownCertificates struct {
	list    []wire.Certificate // immutable
	changed bool               // since the last announcement
}

// takeChange returns the list if it has yet to be announced, and otherwise nil.
func (o *ownCertificates) takeChange() []wire.Certificate {
	if !o.changed {
		return nil
	}
	o.changed = false
	return o.list
}

// setCertificates schedules an announcement if this node's certificates have changed.
func (c *Cluster) setCertificates(current health.Certificates) {
	list := encodeCertificates(current)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.machine != nil && !slices.Equal(list, c.certificates.list) {
		c.certificates = ownCertificates{list: list, changed: true}
		c.dirty = true
		c.schedule()
	}
}

func encodeCertificates(certificates health.Certificates) (list []wire.Certificate) {
	encode := func(t time.Time) uint64 { return uint64(min(max(t.UnixMilli(), 0), wire.MaxCertificateMS)) }
	for _, use := range slices.Sorted(maps.Keys(certificates)) {
		v := certificates[use]
		list = append(list, wire.Certificate{Use: use, DueMS: encode(v.Due), ExpiresMS: encode(v.Expires)})
	}
	return list
}

// setCertificates sets both maps from the list in a catalog.
func (m *MemberInfo) setCertificates(list []wire.Certificate) {
	decode := func(ms uint64) time.Time { return time.UnixMilli(int64(ms)).UTC() }
	certificates := make(health.Certificates)
	for _, c := range list {
		certificates[c.Use] = health.Validity{Due: decode(c.DueMS), Expires: decode(c.ExpiresMS)}
	}
	m.Certificates, m.CertificatesDue = certificates.Times()
}
