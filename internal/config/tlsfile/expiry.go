package tlsfile

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
	"time"
)

// Expiry holds when certificates expire, by their use: "node" for this end's own chain, "ca" and
// "client_ca" for the CA files.
type Expiry map[string]time.Time

// OwnExpiry returns the expiry of the certificates that c presents, or nil if it lists none. A
// chain expires with the first of its certificates.
func OwnExpiry(c *tls.Config) Expiry {
	chain := ownChain(c)
	if len(chain) == 0 {
		return nil
	}
	return Expiry{"node": slices.MinFunc(chain, byExpiry).NotAfter}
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

// caExpiry returns when a file of CAs needs to be renewed. A file may hold CAs that are no longer
// or not yet in use, so the issuer of this end's chain decides if the file has it. Otherwise it is
// the next CA to expire.
func caExpiry(cas, chain []*x509.Certificate) time.Time {
	issuers := slices.DeleteFunc(slices.Clone(cas), func(ca *x509.Certificate) bool {
		return !slices.ContainsFunc(chain, func(c *x509.Certificate) bool { return c.CheckSignatureFrom(ca) == nil })
	})
	if len(issuers) > 0 {
		return slices.MaxFunc(issuers, byExpiry).NotAfter // a renewed CA keeps its key
	}
	valid := slices.DeleteFunc(slices.Clone(cas), func(ca *x509.Certificate) bool { return time.Now().After(ca.NotAfter) })
	if len(valid) > 0 {
		return slices.MinFunc(valid, byExpiry).NotAfter
	}
	return slices.MaxFunc(cas, byExpiry).NotAfter
}

func byExpiry(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }
