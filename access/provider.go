package access

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/textfile"
)

const (
	fetchTimeout     = 5 * time.Second // for discovery and the key set together
	maxResponseBytes = 1 << 20
	maxRedirects     = 5
)

// location says where an identity provider publishes its keys.
type location struct {
	issuer string
	keys   string // a URL, or empty for discovery
	ca     string // a file, or empty for the system's CAs
}

// provider downloads the keys of an identity provider. It is not safe for concurrent use.
type provider struct {
	location
	start     *url.URL // of the key set or the discovery document
	transport func() (http.RoundTripper, error)
	timeout   time.Duration // of a fetch

	jwksURI    string // from the discovery document
	discovered time.Time
}

func isURL(text string) bool {
	scheme, _, ok := strings.Cut(strings.ToLower(text), "://")
	return ok && (scheme == "https" || scheme == "http")
}

// newProvider validates l. It makes no request. With a [keyFileError], it returns the provider too.
func newProvider(l location) (*provider, error) {
	setting, text := "keys", l.keys
	if text == "" {
		setting, text = "issuer", strings.TrimSuffix(l.issuer, "/")+"/.well-known/openid-configuration"
	}
	start, err := url.Parse(text)
	if err != nil || start.Hostname() == "" {
		return nil, fmt.Errorf("%s is not a valid URL", setting) // err may quote a password
	}
	p := &provider{location: l, start: start, transport: l.newTransport, timeout: fetchTimeout}
	if err := p.checkURL(start); err != nil {
		return nil, fmt.Errorf("%s: %w", setting, err)
	}
	if _, err := p.transport(); err != nil {
		return p, keyFileError{err}
	}
	return p, nil
}

// skippedCA returns an error if the CA file has a block that is no certificate, and so is not trusted.
func (l location) skippedCA() error {
	if l.ca == "" {
		return nil
	}
	text, _ := textfile.Read(l.ca) // a fetch reports the error
	for _, block := range splitPEM(text) {
		if block.Block == nil || !x509.NewCertPool().AppendCertsFromPEM(pem.EncodeToMemory(block.Block)) {
			return fmt.Errorf("%s: line %d: the PEM block is not a valid certificate; replace or remove it", l.ca, block.line)
		}
	}
	return nil
}

// newTransport returns the transport for one fetch. Fetches are rare, so each one reads the CA file
// again, and leaves no connection open.
func (l location) newTransport() (http.RoundTripper, error) {
	t := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, MaxResponseHeaderBytes: maxResponseBytes}
	if l.ca == "" {
		return t, nil
	}
	text, err := textfile.Read(l.ca)
	if err != nil {
		return nil, fmt.Errorf("ca: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("ca: %s has no PEM-encoded certificate", l.ca)
	}
	t.TLSClientConfig = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	return t, nil
}

// checkURL rejects a URL whose response could be forged on the network. A provider on another
// machine may not direct the node to its local HTTP ports either.
func (p *provider) checkURL(u *url.URL) error {
	if u.Scheme == "https" || u.Scheme == "http" && isLoopback(u) && isLoopback(p.start) {
		return nil
	}
	return fmt.Errorf("%.256q must use https; http is allowed only for a provider on loopback", u.Redacted())
}

func isLoopback(u *url.URL) bool {
	address, err := netip.ParseAddr(u.Hostname())
	return err == nil && address.IsLoopback() || u.Hostname() == "localhost"
}

// fetch downloads the key set. The set may have no usable key.
func (p *provider) fetch(ctx context.Context) (keySet, error) {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	transport, err := p.transport()
	if err != nil {
		return nil, err
	}
	client := &http.Client{Transport: transport, CheckRedirect: p.checkRedirect}
	defer client.CloseIdleConnections() // also ends a dial that the timeout abandoned
	if p.keys == "" && time.Since(p.discovered) >= refreshInterval {
		// A broken discovery document does not matter while the known URL works.
		if err := p.discover(ctx, client); err != nil && p.jwksURI == "" {
			return nil, fmt.Errorf("discovery: %w", err)
		}
	}
	keys, err := p.getKeys(ctx, client)
	if err != nil {
		p.discovered = time.Time{} // the key set may have moved
		return nil, fmt.Errorf("key set: %w", err)
	}
	return keys, nil
}

func (p *provider) checkRedirect(r *http.Request, via []*http.Request) error {
	if len(via) > maxRedirects {
		return fmt.Errorf("more than %d redirects", maxRedirects)
	}
	return p.checkURL(r.URL)
}

// discover reads the URL of the key set from the issuer's OpenID Connect discovery document.
func (p *provider) discover(ctx context.Context, client *http.Client) error {
	if p.jwksURI != "" { // leave time for the known URL
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, p.timeout/2)
		defer cancel()
	}
	text, err := p.get(ctx, client, p.start.String())
	if err != nil {
		return err
	}
	var document struct {
		Issuer  string `json:"issuer"`
		JWKSURI string `json:"jwks_uri"`
	}
	switch err := json.Unmarshal(text, &document); {
	case err != nil:
		return fmt.Errorf("invalid document: %w", err)
	case document.Issuer != p.issuer:
		return fmt.Errorf("the document is for issuer %.256q, not %q", document.Issuer, p.issuer)
	case document.JWKSURI == "":
		return errors.New("the document has no jwks_uri")
	}
	if err := p.checkKeysURL(document.JWKSURI); err != nil {
		return fmt.Errorf("jwks_uri: %w", err)
	}
	p.jwksURI, p.discovered = document.JWKSURI, time.Now()
	return nil
}

// checkKeysURL rejects a URL that no fetch could use, before it replaces one that works.
func (p *provider) checkKeysURL(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Scheme == "https" && u.Hostname() == "" {
		return errors.New("not a valid URL") // err may quote a password
	}
	return p.checkURL(u)
}

func (p *provider) getKeys(ctx context.Context, client *http.Client) (keySet, error) {
	text, err := p.get(ctx, client, cmp.Or(p.keys, p.jwksURI))
	if err != nil {
		return nil, err
	}
	return parseJWKS(text, publishedKey)
}

// publishedKey converts an entry of a downloaded JWKS.
func publishedKey(j *jwk) key {
	if !j.IsPublic() {
		return key{id: j.KeyID, skipped: errors.New("it is a secret or private key, so anyone who can download it can sign tokens")}
	}
	return j.restrict(newKey(j.KeyID, j.Key))
}

// get returns the text at a URL.
func (p *provider) get(ctx context.Context, client *http.Client, target string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target, http.NoBody)
	if err != nil {
		return nil, err
	}
	if err := p.checkURL(request.URL); err != nil {
		return nil, err
	}
	request.Header.Set("Accept", "application/json, application/jwk-set+json")
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("HTTP status %d from %.256q", response.StatusCode, response.Request.URL.Redacted())
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes+1))
	if err != nil {
		return nil, err
	}
	if len(body) > maxResponseBytes {
		return nil, fmt.Errorf("the response exceeds %d bytes", maxResponseBytes)
	}
	return textfile.Decode(body)
}
