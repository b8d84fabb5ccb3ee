package access

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"github.com/mpreg/mpreg/internal/testkit"
)

var rsaTestKey = sync.OnceValue(func() *rsa.PrivateKey {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		panic(err)
	}
	return key
})

func ecdsaTestKey(t *testing.T, curve elliptic.Curve) *ecdsa.PrivateKey {
	key, err := ecdsa.GenerateKey(curve, rand.Reader)
	testkit.Must(t, err)
	return key
}

// TestAlgorithms checks which signatures a key verifies, which are the same in a file and at a URL.
func TestAlgorithms(t *testing.T) {
	type members = map[string]any
	const allRSA = "RS256 RS384 RS512 PS256 PS384 PS512"
	reader := &tokenReader{settings: issuer{Issuer: "i", Audience: "mpreg"}, parser: jwt.NewParser(jwt.WithValidMethods(publicKeyAlgorithms))}
	registerEd25519()
	for _, row := range []struct {
		key             crypto.Signer
		members         members
		signs, verifies string
	}{
		{rsaTestKey(), nil, allRSA, allRSA},
		{rsaTestKey(), members{"alg": "RS256", "use": "sig", "key_ops": []string{"verify"}}, allRSA, "RS256"},
		{rsaTestKey(), members{"alg": "PS384"}, allRSA, "PS384"},
		{rsaTestKey(), members{"alg": "RSA-OAEP"}, "RS256 PS256", ""},
		{rsaTestKey(), members{"use": "enc"}, "RS256 PS256", ""},
		{rsaTestKey(), members{"use": "other"}, "RS256 PS256", ""},
		{rsaTestKey(), members{"key_ops": []string{"encrypt"}}, "RS256 PS256", ""},
		{rsaTestKey(), members{"key_ops": "verify"}, "RS256 PS256", ""},
		{rsaTestKey(), members{"x5t": "padded==", "x5c": []string{"?"}}, "RS256", "RS256"},
		{ecdsaTestKey(t, elliptic.P256()), nil, "ES256", "ES256"},
		{ecdsaTestKey(t, elliptic.P256()), members{"alg": "ECDH-ES"}, "ES256", ""},
		{ecdsaTestKey(t, elliptic.P384()), nil, "ES384", "ES384"},
		{ecdsaTestKey(t, elliptic.P384()), members{"alg": "ES256"}, "ES384", ""},
		{ecdsaTestKey(t, elliptic.P521()), members{"alg": "ES512"}, "ES512", "ES512"},
		{signingKey("a"), nil, "EdDSA Ed25519", "EdDSA Ed25519"},
		{signingKey("a"), members{"alg": "EdDSA"}, "EdDSA Ed25519", "EdDSA Ed25519"},
		{signingKey("a"), members{"alg": "Ed25519"}, "EdDSA Ed25519", "EdDSA Ed25519"},
		{signingKey("a"), members{"key_ops": []string{"deriveKey"}}, "EdDSA Ed25519", ""},
	} {
		text := jwksOf(t, jwkOf(t, row.key.Public(), row.members))
		local, err := parseJWKS(text, localKey)
		testkit.Must(t, err)
		published, err := parseJWKS(text, publishedKey)
		testkit.Must(t, err)
		for algorithm := range strings.FieldsSeq(row.signs) {
			token := signJWT(t, algorithm, row.key, "", "i", nil)
			if _, err := reader.verify(token, local); (err == nil) != strings.Contains(row.verifies, algorithm) {
				t.Errorf("%s with %v in a file: %v", algorithm, row.members, err)
			}
			if _, err := reader.verify(token, published); (err == nil) != strings.Contains(row.verifies, algorithm) {
				t.Errorf("%s with %v at a URL: %v", algorithm, row.members, err)
			}
		}
	}
}

func TestUnusableKeysAreSkipped(t *testing.T) {
	weak, err := rsa.GenerateKey(rand.Reader, 1024)
	testkit.Must(t, err)
	good := jwkOf(t, signingKey("a"), map[string]any{"kid": "a"}) // a file may hold the private key
	for _, bad := range []any{
		nil, 7, "text", map[string]any{}, map[string]any{"kid": 7, "kty": "RSA"},
		map[string]any{"kid": "x", "kty": "OKP", "crv": "Ed448", "x": "AA"},
		map[string]any{"kid": "x", "kty": "EC", "crv": "secp256k1", "x": "AA", "y": "AA"},
		map[string]any{"kid": "x", "kty": "RSA", "n": "!", "e": "AQAB"},
		jwkOf(t, weak.Public(), map[string]any{"kid": "x"}),
		jwkOf(t, []byte("short"), map[string]any{"kid": "x"}),
	} {
		if _, err := openKeyFile(file(t, string(jwksOf(t, bad)))); !strings.Contains(fmt.Sprint(err), "no usable key") {
			t.Errorf("only %v: %v", bad, err)
		}
		content, err := parseKeyFile(jwksOf(t, bad, good))
		testkit.Must(t, err)
		keys := content.keys
		if set, err := keys.candidates("EdDSA", ""); err != nil || len(set.Keys) != 1 {
			t.Errorf("beside %v: %v, %v", bad, set, err)
		}
		if _, err := keys.candidates("RS256", "x"); err == nil || keys.has("x") != strings.Contains(err.Error(), "was skipped") {
			t.Errorf("a token for %v: %v", bad, err)
		}
	}

	block := func(value any) []byte {
		der, err := x509.MarshalPKIXPublicKey(value)
		testkit.Must(t, err)
		return pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})
	}
	unusable := slices.Concat(block(weak.Public()), block(ecdsaTestKey(t, elliptic.P224()).Public()), pem.EncodeToMemory(&pem.Block{Type: "OTHER"}))
	if _, err := openKeyFile(file(t, string(unusable))); !strings.Contains(fmt.Sprint(err), "key 1 of 3: RSA key is too short") {
		t.Errorf("PEM without a usable key: %v", err)
	}
	if _, err := openKeyFile(file(t, string(slices.Concat(unusable, block(signingKey("a").Public()))))); err != nil {
		t.Errorf("PEM with a usable key: %v", err)
	}
}

func FuzzPublishedKeys(f *testing.F) {
	f.Add(jwksOf(f, jwkOf(f, signingKey("a").Public(), map[string]any{"key_ops": []string{"verify"}}), jwkOf(f, make([]byte, 32), nil)))
	f.Add([]byte(`{"keys": [null, {"kty": "RSA", "n": "", "e": ""}, {"kty": "EC", "crv": "P-256"}]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		keys, _ := parseJWKS(text, publishedKey)
		for _, k := range keys {
			if _, secret := k.value.([]byte); secret || (k.skipped == nil) == (len(k.algorithms) == 0) {
				t.Errorf("accepted %+v", k)
			}
		}
	})
}
