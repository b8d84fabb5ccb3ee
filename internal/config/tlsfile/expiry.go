package tlsfile

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/health"
)

// OwnExpiry returns the validity of the certificates that c presents, or nil if it lists none.
func OwnExpiry(c *tls.Config) health.Certificates {
	chain := ownChain(c)
	if len(chain) == 0 {
		return nil
	}
	return health.Certificates{"node": health.ValidityOf(chain...)}
}

func ownChain(c *tls.Config) (chain []*x509.Certificate) {
	for i := range c.Certificates {
		for _, der := range c.Certificates[i].Certificate {
			if certificate, err := x509.ParseCertificate(der); err == nil {
				chain = append(chain, certificate)
			}
		}
	}
	return chain
}

// decisiveCA returns the CA with which a file needs to be renewed. A file may hold CAs that are no longer
// or not yet in use, so the issuer of this end's chain decides if the file has it. Otherwise it is
// the next CA to expire.
func decisiveCA(cas, chain []*x509.Certificate) *x509.Certificate {
	issuers := slices.DeleteFunc(slices.Clone(cas), func(ca *x509.Certificate) bool {
		return !slices.ContainsFunc(chain, func(c *x509.Certificate) bool { return c.CheckSignatureFrom(ca) == nil })
	})
	if len(issuers) > 0 {
		return slices.MaxFunc(issuers, byExpiry) // a renewed CA keeps its key
	}
	valid := slices.DeleteFunc(slices.Clone(cas), func(ca *x509.Certificate) bool { return time.Now().After(ca.NotAfter) })
	if len(valid) > 0 {
		return slices.MinFunc(valid, byExpiry)
	}
	return slices.MaxFunc(cas, byExpiry)
}

func byExpiry(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }
