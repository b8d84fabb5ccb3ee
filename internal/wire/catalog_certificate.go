package wire

import (
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// A Certificate says when one of a node's TLS certificates should be renewed, and when it expires.
type Certificate struct {
	Use              string // such as "node" or "ca"
	DueMS, ExpiresMS uint64 // Unix times
}

// Limits of the certificates in a catalog.
const (
	MaxCertificates  = 16
	MaxCertificateMS = 253_402_300_799_999 // the end of the year 9999, which also limits X.509 and JSON
)

func validateCertificates(list []Certificate) *rpcerr.Error {
	var b fieldChecker
	b.atMost("certificates", len(list), MaxCertificates, "entries")
	for _, c := range list {
		b.name("certificates.use", c.Use)
		if b.err == nil && max(c.DueMS, c.ExpiresMS) > MaxCertificateMS {
			return errorf(rpcerr.InvalidRequest, "certificate %q has a time after the year 9999", c.Use)
		}
	}
	return b.err
}
