package access

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"

	"github.com/go-jose/go-jose/v4"
	"github.com/golang-jwt/jwt/v5"

	"github.com/mpreg/mpreg/internal/textfile"
)

// issuer is the [jwt] table of an access file, which defines the accepted tokens.
type issuer struct {
	Issuer   string `toml:"issuer"`
	Audience string `toml:"audience"`
	Keys     string `toml:"keys"`
}

// tokenReader verifies JWTs. Issuers rotate their keys, so the key file is reloaded when it
// changes.
type tokenReader struct {
	parser *jwt.Parser
	keys   *textfile.Source[[]key]
}

// key is a verification key. Its type determines the algorithm, so a token cannot select a
// weaker one.
type key struct {
	id        string // empty if it has none
	algorithm string
	value     any
}

// reader loads the keys. A relative file name is resolved against dir.
func (i *issuer) reader(dir string) (*tokenReader, error) {
	if i.Issuer == "" || i.Audience == "" || i.Keys == "" {
		return nil, errors.New("issuer, audience and keys are all required")
	}
	name := i.Keys
	if !filepath.IsAbs(name) {
		name = filepath.Join(dir, name)
	}
	keys, err := textfile.Open(func() ([]key, error) { return readKeys(name) }, name)
	if err != nil {
		return nil, err
	}
	return &tokenReader{keys: keys, parser: jwt.NewParser(
		jwt.WithValidMethods([]string{"HS256", "ES256", "EdDSA", "RS256"}),
		jwt.WithIssuer(i.Issuer), jwt.WithAudience(i.Audience), jwt.WithExpirationRequired(),
	)}, nil
}

func readKeys(name string) ([]key, error) {
	text, err := textfile.Read(name)
	if err != nil {
		return nil, err
	}
	keys, err := parseKeys(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return keys, nil
}

// parseKeys parses a JWKS or PEM-encoded public keys.
func parseKeys(text []byte) (keys []key, err error) {
	var set jose.JSONWebKeySet
	if json.Unmarshal(text, &set) == nil {
		if err := textfile.CheckUTF8(text); err != nil { // a key ID would have changed
			return nil, err
		}
		for _, k := range set.Keys {
			if k.Use == "enc" {
				continue
			}
			value := k.Key
			if !k.IsPublic() && !isSecret(value) {
				value = k.Public().Key
			}
			if keys, err = appendKey(keys, k.KeyID, value); err != nil {
				return nil, err
			}
		}
	}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		value, err := x509.ParsePKIXPublicKey(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("PEM block %s is not a public key: %w", block.Type, err)
		}
		if keys, err = appendKey(keys, "", value); err != nil {
			return nil, err
		}
	}
	if len(keys) == 0 {
		return nil, errors.New("no keys found: want a JWKS or PEM-encoded public keys")
	}
	return keys, nil
}

func isSecret(value any) bool {
	_, ok := value.([]byte)
	return ok
}

func appendKey(keys []key, id string, value any) ([]key, error) {
	algorithm := ""
	switch k := value.(type) {
	case []byte:
		algorithm = "HS256"
		if len(k) < 32 {
			return nil, errors.New("HS256 key is too short: want at least 32 bytes")
		}
	case *rsa.PublicKey:
		algorithm = "RS256"
		if k.N.BitLen() < 2048 {
			return nil, errors.New("RS256 key is too short: want at least 2,048 bits")
		}
	case ed25519.PublicKey:
		algorithm = "EdDSA"
	case *ecdsa.PublicKey:
		if k.Curve.Params().BitSize == 256 {
			algorithm = "ES256"
		}
	}
	if algorithm == "" {
		return nil, errors.New("unsupported key type: want a key for HS256, ES256, EdDSA or RS256")
	}
	return append(keys, key{id, algorithm, value}), nil
}

// claims are the claims of a verified JWT.
type claims jwt.MapClaims

// read verifies token and returns its claims and its expiry in Unix seconds.
func (r *tokenReader) read(token string) (c claims, until int64, err error) {
	found := jwt.MapClaims{}
	if _, err := r.parser.ParseWithClaims(token, found, r.keysFor); err != nil {
		return nil, 0, fmt.Errorf("token is neither a known token nor a valid JWT: %w", err)
	}
	expires, err := found.GetExpirationTime()
	if err != nil {
		return nil, 0, err
	}
	return claims(found), expires.Unix(), nil
}

// keysFor returns the keys that may have signed a token.
func (r *tokenReader) keysFor(token *jwt.Token) (any, error) {
	id, _ := token.Header["kid"].(string)
	var set jwt.VerificationKeySet
	for _, k := range r.keys.Latest(slog.Default()) {
		if k.algorithm == token.Method.Alg() && (id == "" || k.id == "" || id == k.id) {
			set.Keys = append(set.Keys, k.value)
		}
	}
	if len(set.Keys) == 0 {
		return nil, fmt.Errorf("no key for algorithm %s with key ID %q", token.Method.Alg(), id)
	}
	return set, nil
}

// have reports whether c matches all the wanted patterns. A list claim matches if any element
// does.
func (c claims) have(wanted map[string]string) bool {
	for name, pattern := range wanted {
		fits := func(value any) bool {
			text, ok := value.(string)
			return ok && matches(pattern, text)
		}
		list, ok := c[name].([]any)
		if !ok {
			list = []any{c[name]}
		}
		if !slices.ContainsFunc(list, fits) {
			return false
		}
	}
	return true
}

// texts returns the string-valued claims, for [mpreg.Identity.Claims].
func (c claims) texts() map[string]string {
	texts := make(map[string]string)
	for name, value := range c {
		if text, ok := value.(string); ok {
			texts[name] = text
		}
	}
	return texts
}
