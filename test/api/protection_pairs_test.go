package mpreg_test

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/internal/wire"
)

// An accessAttempt is something that a caller tries to do.
type accessAttempt struct {
	token       string
	certificate bool
	action      string // a function, "join" or "plaintext"
}

// An accessProbe finds out what callers can do at the entrances of a node.
type accessProbe struct {
	ca          *testkit.CA
	certificate tls.Certificate
}

// allowed returns the attempts that succeed, each with the entrances at which it does.
func (p accessProbe) allowed(t *testing.T, s *mpreg.Server, mounted bool) map[accessAttempt][]string {
	allowed := make(map[accessAttempt][]string)
	for _, token := range []string{"", "guest", "staff"} {
		for _, certificate := range []bool{false, true} {
			record := func(action, entrance string, succeeded bool) {
				if succeeded {
					attempt := accessAttempt{token, certificate, action}
					allowed[attempt] = append(allowed[attempt], entrance)
				}
			}
			p.tryHostServer(t, s, token, certificate, record)
			if !mounted {
				p.tryOwnPort(t, s, token, certificate, record)
			}
		}
	}
	return allowed
}

// tryHostServer passes requests to s as the application's own HTTPS server would. The gRPC gateway uses ClientFor.
func (p accessProbe) tryHostServer(t *testing.T, s *mpreg.Server, token string, certificate bool, record func(string, string, bool)) {
	for _, function := range []string{"read", "delete"} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "https://localhost/call/"+function, http.NoBody)
		maps.Copy(r.Header, config.AuthHeader(token))
		if certificate {
			r.TLS.PeerCertificates = []*x509.Certificate{p.certificate.Leaf}
			r.TLS.VerifiedChains = [][]*x509.Certificate{r.TLS.PeerCertificates}
		}
		w := httptest.NewRecorder()
		s.HTTP().ServeHTTP(w, r)
		record(function, "Server.HTTP", w.Code == http.StatusOK)

		client, err := s.ClientFor(r)
		if err == nil {
			_, err = client.Call(t.Context(), function)
		}
		record(function, "ClientFor", err == nil)
	}
}

func (p accessProbe) tryOwnPort(t *testing.T, s *mpreg.Server, token string, certificate bool, record func(string, string, bool)) {
	record("plaintext", "port", strings.HasPrefix(s.URL(), "ws://"))
	tlsConfig := p.ca.Trusted()
	tlsConfig.CurvePreferences = []tls.CurveID{tls.CurveP256} // the fastest, for thousands of handshakes
	if certificate {
		tlsConfig.Certificates = []tls.Certificate{p.certificate}
	}
	client := nodetest.Connect(t, s.URL(), mpreg.WithTLS(tlsConfig), mpreg.WithToken(token))
	defer client.Close()
	transport := &http.Transport{TLSClientConfig: tlsConfig, DisableKeepAlives: true}
	for _, function := range []string{"read", "delete"} {
		_, err := client.Call(t.Context(), function)
		record(function, "websocket", err == nil)

		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http"+s.URL()[len("ws"):]+"/call/"+function, http.NoBody)
		testkit.Must(t, err)
		maps.Copy(r.Header, config.AuthHeader(token))
		if response, err := transport.RoundTrip(r); err == nil {
			record(function, "HTTP", response.StatusCode == http.StatusOK)
			_ = response.Body.Close()
		}
	}
	record("join", "websocket", mayJoin(t, s, tlsConfig, token))
}

// mayJoin claims the node's own ID, so that no member is added. A node checks the ID only after the credentials.
func mayJoin(t *testing.T, s *mpreg.Server, tlsConfig *tls.Config, token string) bool {
	dialer := websocket.Dialer{TLSClientConfig: tlsConfig, Subprotocols: []string{wire.Subprotocol}}
	conn, response, err := dialer.DialContext(t.Context(), s.URL(), config.AuthHeader(token))
	if err != nil {
		return false
	}
	defer response.Body.Close()
	defer conn.Close()
	hello := rpc.NewHello(nil, 0)
	hello.Node = s.ID()
	hello.Incarnation = s.Members()[0].Incarnation
	hello.Cluster = mpreg.DefaultClusterID
	var f wire.Frame
	testkit.Must(t, f.Hello(hello))
	frame := bytes.Join(f.Parts(nil), nil)
	length := binary.AppendUvarint(nil, uint64(len(frame)))
	testkit.Must(t, conn.WriteMessage(websocket.BinaryMessage, slices.Concat(length, frame)))
	_, rejection, err := conn.ReadMessage()
	testkit.Must(t, err)
	return bytes.Contains(rejection, []byte("self"))
}

// TestPairsOfProtections starts a node with every ordered pair of settings. What either setting alone denies on
// the node's own port must be denied at every entrance, unless the node refuses to start.
func TestPairsOfProtections(t *testing.T) {
	testkit.Large(t)
	ca := testkit.NewCA(t)
	certificate, err := tls.LoadX509KeyPair(ca.Issue("caller"))
	testkit.Must(t, err)
	pairs := protectionPairs{
		settings:     newProtectiveSettings(t, ca),
		probe:        accessProbe{ca, certificate},
		allowedAlone: make(map[string]map[accessAttempt][]string),
	}
	names := slices.Sorted(maps.Keys(pairs.settings))
	for _, name := range names {
		t.Run(name, func(t *testing.T) { pairs.measureAlone(t, name) })
	}
	for _, first := range names {
		for _, second := range names {
			for _, mounted := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s, %s, mounted %t", first, second, mounted), func(t *testing.T) {
					pairs.check(t, []string{first, second}, mounted)
				})
			}
		}
	}
}

type protectionPairs struct {
	settings     protectiveSettings
	probe        accessProbe
	allowedAlone map[string]map[accessAttempt][]string // on the node's own port, by setting
}

func (p protectionPairs) measureAlone(t *testing.T, name string) {
	s, err := p.settings.newServer(t, mpreg.Config{}, []string{cmp.Or(p.settings[name].meansSetting, name)})
	testkit.Must(t, err)
	nodetest.Run(t, s)
	allowed := p.probe.allowed(t, s, false)
	maps.DeleteFunc(allowed, func(_ accessAttempt, entrances []string) bool {
		return !slices.Contains(entrances, "websocket") && !slices.Contains(entrances, "port")
	})
	if allowed[accessAttempt{"staff", true, "join"}] == nil {
		t.Error("a node with all credentials cannot join")
	}
	p.allowedAlone[name] = allowed
}

func (p protectionPairs) check(t *testing.T, pair []string, mounted bool) {
	var mount mpreg.ServerOption
	entrances := 4
	if mounted {
		mount = mpreg.WithMount("wss://localhost")
		entrances = 2
	}
	s, err := p.settings.newServer(t, mpreg.Config{}, pair, mount)
	if err != nil {
		conflict := strings.Contains(err.Error(), "configured both") || strings.Contains(err.Error(), "WithMount")
		if !conflict && !strings.Contains(err.Error(), "protection not in effect") {
			t.Errorf("NewServer = %v, want a node that starts", err)
		}
		return
	}
	nodetest.Run(t, s)
	allowed := p.probe.allowed(t, s, mounted)
	if got := allowed[accessAttempt{"staff", true, "read"}]; len(got) != entrances {
		t.Errorf("a caller with all credentials reads through %v, want all %d entrances", got, entrances)
	}
	for attempt, entrances := range allowed {
		for i, name := range pair {
			if p.allowedAlone[name][attempt] == nil && !admitsOnPurpose(name, pair[1-i], attempt) {
				t.Errorf("%+v succeeds through %v, but %s denies it", attempt, entrances, name)
			}
		}
	}
}

// admitsOnPurpose reports whether other is meant to accept a token that setting lacks. Beside an authenticator, a
// node's token is only what it presents. A token file in the program overrides the variable, as a flag does.
func admitsOnPurpose(setting, other string, attempt accessAttempt) bool {
	if attempt.token != "guest" {
		return false
	}
	if other == "lenient TokenFromFile" {
		return setting == "MPREG_TOKEN_FILE"
	}
	isAuthenticator := other == "lenient WithAuthenticator" || other == "lenient access file"
	return isAuthenticator && strings.Contains(strings.ToLower(setting), "token")
}
