package cluster

import (
	"maps"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/health"
	"github.com/mpreg/mpreg/internal/wire"
)

// ownCertificates holds the expiry dates that this node lists in its catalog. They travel by gossip because nobody can
// connect to a node with an expired certificate to ask, whereas its open links keep working. The fields are guarded by
// memberTable.mu.
type ownCertificates struct {
	list    []wire.Certificate // immutable
	changed bool               // list has changed since the last announcement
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
	c.table.mu.Lock()
	defer c.table.mu.Unlock()
	if c.table.machine == nil {
		return
	}
	if changed := c.announcer.setCertificates(list); changed {
		c.schedule()
	}
}

// setCertificates stores the list for the next announcement, unless it is unchanged. memberTable.mu must be held.
func (a *announcer) setCertificates(list []wire.Certificate) (changed bool) {
	if slices.Equal(list, a.certificates.list) {
		return false
	}
	a.certificates = ownCertificates{list: list, changed: true}
	a.dirty = true
	return true
}

// encodeCertificates returns the certificates as a catalog lists them, sorted by use.
func encodeCertificates(certificates health.Certificates) (list []wire.Certificate) {
	encode := func(t time.Time) uint64 { return uint64(min(max(t.UnixMilli(), 0), wire.MaxCertificateMS)) }
	for _, use := range slices.Sorted(maps.Keys(certificates)) {
		v := certificates[use]
		list = append(list, wire.Certificate{Use: use, DueMS: encode(v.Due), ExpiresMS: encode(v.Expires)})
	}
	return list
}

// setCertificates sets Certificates and CertificatesDue from the list in a catalog.
func (m *MemberInfo) setCertificates(list []wire.Certificate) {
	decode := func(ms uint64) time.Time { return time.UnixMilli(int64(ms)).UTC() }
	certificates := make(health.Certificates)
	for _, c := range list {
		certificates[c.Use] = health.Validity{Due: decode(c.DueMS), Expires: decode(c.ExpiresMS)}
	}
	m.Certificates, m.CertificatesDue = certificates.Times()
}
