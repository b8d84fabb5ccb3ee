// Package health defines the periods on which a node and the diagnosis of its cluster must agree.
package health

import (
	"crypto/x509"
	"time"
)

const (
	// CrashWindow is how long a crash of a worker or node counts as recent.
	CrashWindow = 10 * time.Minute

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
