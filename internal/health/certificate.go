package health

import (
	"crypto/x509"
	"time"
)

const (
	// CertificateWarning is how long before its expiry a certificate is due for renewal, unless it is short-lived.
	CertificateWarning = 14 * 24 * time.Hour

	// shortLifetime is the longest validity of a short-lived certificate.
	shortLifetime = 7 * 24 * time.Hour
)

// CertificateDue returns the time from which c deserves a warning. A short-lived certificate is always about to expire,
// and is renewed by a program. It is due in the last tenth of its lifetime, by when that program should have acted.
func CertificateDue(c *x509.Certificate) time.Time {
	if lifetime := c.NotAfter.Sub(c.NotBefore); lifetime <= shortLifetime {
		return c.NotAfter.Add(-max(lifetime, 0) / 10)
	}
	return c.NotAfter.Add(-CertificateWarning)
}

// Validity says when a certificate should be renewed, and when it expires.
type Validity struct{ Due, Expires time.Time }

// ValidityOf returns the validity of a chain, which is due and expires with the first of its certificates.
func ValidityOf(chain ...*x509.Certificate) (v Validity) {
	for i, c := range chain {
		if due := CertificateDue(c); i == 0 || due.Before(v.Due) {
			v.Due = due
		}
		if i == 0 || c.NotAfter.Before(v.Expires) {
			v.Expires = c.NotAfter
		}
	}
	return v
}

// Certificates holds the validity of a node's certificates by their use: "node" for its own chain, "ca" and "client_ca"
// for the CA files.
type Certificates map[string]Validity

// Times returns the two times of each certificate in new maps, which are nil if there is none.
func (c Certificates) Times() (expires, due map[string]time.Time) {
	if len(c) == 0 {
		return nil, nil
	}
	expires = make(map[string]time.Time, len(c))
	due = make(map[string]time.Time, len(c))
	for use, v := range c {
		expires[use] = v.Expires
		due[use] = v.Due
	}
	return expires, due
}
