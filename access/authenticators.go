package access

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/hook"
)

// JWT returns an authenticator that accepts JSON Web Tokens with the given issuer and audience.
// keys is one of:
//
//   - the name of a file that holds a JWKS, or PEM-encoded public keys or certificates, which is reloaded when it changes
//   - the https URL of a JWKS, which is fetched when the first token arrives, cached and refreshed
//   - empty, to find that URL in the discovery document of issuedBy
//
// Calling JWT does not fetch anything. It returns an error if issuedBy or audience is empty, or if
// the file or URL is invalid. A token's validity period is checked with 30 seconds of tolerance for
// clock skew. See docs/guides/identity-providers.md.
//
// identity maps the claims of a valid token to the caller's identity, or rejects the caller
// with an error. Unless it sets [mpreg.Identity.Expires], the connection needs a new token when
// the JWT expires. Use [mpreg.AnyOf] to combine the authenticator with others.
func JWT(issuedBy, audience, keys string, identity func(claims map[string]any) (mpreg.Identity, error)) (mpreg.Authenticator, error) {
	reader, err := (&issuer{Issuer: issuedBy, Audience: audience, Keys: keys}).reader(".")
	if err != nil {
		return nil, fmt.Errorf("access: JWT: %w", err)
	}
	if file := reader.file(); file != nil && file.Loaded().flaw != nil {
		slog.Default().Warn("some keys are not in effect", "err", file.Loaded().flaw)
	}
	return func(ctx context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
		found, until, err := reader.read(ctx, slog.Default(), c.Token)
		if err != nil {
			return mpreg.Identity{}, err
		}
		id, err := identity(found.claims)
		if id.Expires.IsZero() {
			id.Expires = time.Unix(until, 0)
		}
		return id, err
	}, nil
}

// Certificate returns an authenticator that grants identity to callers with a verified client
// certificate that matches name. name is a DNS name pattern such as *.example.com, a common
// name such as CN=billing, or a URI such as spiffe://example.org/billing. Only the client CAs that the node
// was given count, such as [mpreg.TLSFiles.ClientCA], also for a request that comes through
// [mpreg.Server.ClientFor].
func Certificate(name string, identity mpreg.Identity) mpreg.Authenticator {
	return func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
		if c.TLS == nil || len(c.TLS.VerifiedChains) == 0 {
			return mpreg.Identity{}, errors.New("no client certificate presented")
		}
		if shown := c.TLS.PeerCertificates[0]; !isNamed(shown, name) {
			err := fmt.Errorf("certificate %s does not match %s", describeCertificate(shown), name)
			if hasName(shown, name) {
				err = fmt.Errorf("%w; %w", err, hook.ErrInvalidSVID)
			}
			return mpreg.Identity{}, err
		}
		return identity, nil
	}
}
