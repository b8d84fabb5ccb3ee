package cluster

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// TestDialKey: a failure is logged again if its reason is another one, but not because its text has
// changed.
func TestDialKey(t *testing.T) {
	dial := func(port int, err error) error {
		return fmt.Errorf("dial ws://a: %w", &net.OpError{Op: "dial", Addr: &net.TCPAddr{Port: port}, Err: err})
	}
	refused := os.NewSyscallError("connect", syscall.ECONNREFUSED)
	seen := make(map[string]error)
	for _, same := range [][]error{
		{dial(1, refused), dial(2, refused), link.Failures{dial(3, refused)}},
		{dial(1, os.NewSyscallError("connect", syscall.EHOSTUNREACH))},
		{fmt.Errorf("TLS handshake: %w", x509.UnknownAuthorityError{})},
		{x509.CertificateInvalidError{Reason: x509.Expired, Detail: "now is 1"}, x509.CertificateInvalidError{Reason: x509.Expired, Detail: "now is 2"}},
		{x509.CertificateInvalidError{Reason: x509.NotAuthorizedToSign}},
		{&net.DNSError{Name: "a"}, &net.DNSError{Name: "b"}},
		{&link.StatusError{Code: 401}},
		{&link.StatusError{Code: 503}},
		{rpcerr.New(rpcerr.Unauthenticated, rpcerr.ExecutedNo, "no")},
		{errors.New("a"), errors.New("b")},
	} {
		key := dialKey("ws://a", same[0])
		if before := seen[key]; before != nil {
			t.Errorf("%v is not logged after %v", same[0], before)
		}
		seen[key] = same[0]
		for _, err := range same[1:] {
			if got := dialKey("ws://a", err); got != key {
				t.Errorf("%v has the key %q, and %v has %q", err, got, same[0], key)
			}
		}
	}
}
