package health_test

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/health"
)

func TestCertificateDue(t *testing.T) {
	const day = 24 * time.Hour
	end := time.Date(2030, time.March, 1, 0, 0, 0, 0, time.UTC)
	for lifetime, want := range map[time.Duration]time.Duration{
		-time.Hour: 0,
		time.Hour:  6 * time.Minute,
		day:        144 * time.Minute,
		7 * day:    1008 * time.Minute,
		8 * day:    14 * day,
		365 * day:  14 * day,
	} {
		due := health.CertificateDue(&x509.Certificate{NotBefore: end.Add(-lifetime), NotAfter: end})
		if got := end.Sub(due); got != want {
			t.Errorf("a certificate that is valid for %v is due %v before its expiry, want %v", lifetime, got, want)
		}
	}
}

func TestValidityOfChain(t *testing.T) {
	day := func(n int) time.Time { return time.Date(2030, time.March, n, 0, 0, 0, 0, time.UTC) }
	leaf := &x509.Certificate{NotBefore: day(19), NotAfter: day(20)}
	intermediate := &x509.Certificate{NotBefore: day(1), NotAfter: day(25)}
	if got, want := health.ValidityOf(leaf, intermediate), (health.Validity{Due: day(11), Expires: day(20)}); got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}
