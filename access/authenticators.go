package access

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mpreg/mpreg"
)

// JWT returns an authenticator for tokens of a login service: JWTs of this issuer for this audience.
// keys names a file with a JWKS, or with public keys in PEM form. identity gives the holder of some
// claims its identity; the link needs another token when the JWT expires. Together with others it is for
// [mpreg.AnyOf].
func JWT(issuedBy, audience, keys string, identity func(claims map[string]any) (mpreg.Identity, error)) (mpreg.Authenticator, error) {
	reader, err := (&issuer{Issuer: issuedBy, Audience: audience, Keys: keys}).reader(".")
	if err != nil {
		return nil, fmt.Errorf("access: JWT: %w", err)
	}
	return func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
		found, until, err := reader.read(c.Token)
		if err != nil {
			return mpreg.Identity{}, err
		}
		id, err := identity(found)
		if id.Expires.IsZero() {
			id.Expires = time.Unix(until, 0)
		}
		return id, err
	}, nil
}

// Certificate returns an authenticator that gives the holder of a certificate this identity. name is a
// host name of the certificate, such as *.example.com, or CN=billing. The node has to ask for
// certificates, as [mpreg.TLSFiles].ClientCA has it do.
func Certificate(name string, identity mpreg.Identity) mpreg.Authenticator {
	return func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
		if c.TLS == nil || len(c.TLS.VerifiedChains) == 0 {
			return mpreg.Identity{}, errors.New("no client certificate presented")
		}
		if shown := c.TLS.PeerCertificates[0]; !isNamed(shown, name) {
			return mpreg.Identity{}, fmt.Errorf("certificate %s does not match %s", shown.Subject, name)
		}
		return identity, nil
	}
}
