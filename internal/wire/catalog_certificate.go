package wire

import (
	"encoding/binary"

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

// tagCertificates is the TLV of a catalog or delta that holds certificates. It is odd, so older nodes skip it.
const tagCertificates = 9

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

// certificates writes a TLV for list, unless that is empty.
func (t *tableWriter) certificates(list []Certificate) {
	if len(list) == 0 {
		return
	}
	start := len(t.body)
	t.uvarint(len(list))
	for _, c := range list {
		t.str(c.Use)
		t.body = binary.AppendUvarint(t.body, c.DueMS)
		t.body = binary.AppendUvarint(t.body, c.ExpiresMS)
	}
	t.moveToTLV(tagCertificates, start)
}

func (d *tableReader) certificates() (list []Certificate) {
	const field, minSize = "certificates", 3
	for n := d.count(field, minSize); n > 0 && d.err == nil; n-- {
		list = append(list, Certificate{Use: d.str(field), DueMS: d.uvarint(field), ExpiresMS: d.uvarint(field)})
	}
	return list
}
