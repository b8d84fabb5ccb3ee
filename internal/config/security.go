package config

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/sethvargo/go-envconfig"

	"github.com/mpreg/mpreg/internal/config/dotenv"
	"github.com/mpreg/mpreg/internal/hook"
)

// A SecurityWarning describes a protection that is not in effect.
type SecurityWarning = hook.SecurityWarning

// CertificateBypassed is the one warning that cannot be found at startup, when a node does not know
// which other servers will pass requests to it.
var CertificateBypassed = SecurityWarning{
	Setting: "WithTLS",
	Problem: "WithTLS requires client certificates, but a request without one came through ClientFor, a gRPC gateway or Server.HTTP",
	Fix:     "require them on that server too, or set MPREG_STRICT_SECURITY to reject such requests",
}

// checkSecurity compares the protections that the options, c and the environment ask for with those in effect,
// and sets o.SecurityWarnings. It fails if the node is strict and has a warning or no authentication.
func (o *ServerOptions) checkSecurity(c *Config) error {
	o.SecurityWarnings = slices.Concat(o.protections.replaced, o.unusedTLSSettings(c))
	if !o.IgnoreEnvironment {
		env := readEnvironmentIfPossible()
		o.SecurityWarnings = append(o.SecurityWarnings, o.ignoredVariables(c, env)...)

		// The variable applies even if c does not come from the environment, which is a mistake that it must catch.
		strict, err := env.isStrict()
		if err != nil {
			return err
		}
		c.StrictSecurity = c.StrictSecurity || strict
	}
	if !c.StrictSecurity {
		return nil
	}
	var problems []error
	for _, w := range o.SecurityWarnings {
		problems = append(problems, errors.New(w.String()))
	}
	if len(problems) == 0 && !o.AuthenticatesCallers() { // a warning is more specific, and often the cause
		problems = append(problems, errNoAuthentication)
	}
	if len(problems) > 0 {
		return fmt.Errorf("mpreg: Config.StrictSecurity (%s) forbids this setup: %w", EnvVar("StrictSecurity"), errors.Join(problems...))
	}
	return nil
}

var errNoAuthentication = errors.New(
	"the node has no authentication; give it a token file (MPREG_TOKEN_FILE), an access file, an authenticator or a client CA")

// AuthenticatesCallers reports whether a caller needs a token or a certificate.
func (o *ServerOptions) AuthenticatesCallers() bool {
	return o.requiresToken() || o.VerifiesClientCerts()
}

// requiresToken is false for a node with only a fixed token, which it requires only of other nodes.
func (o *ServerOptions) requiresToken() bool { return o.Authenticate != nil || o.tokens != nil }

// VerifiesClientCerts reports whether a caller on the node's own port needs a certificate from a trusted CA.
func (o *ServerOptions) VerifiesClientCerts() bool {
	return o.RequireClientCert || (!o.Mounted && o.staticClientAuth() == tls.RequireAndVerifyClientCert)
}

// CertificateSuffices reports whether a verified certificate can identify a caller or a node that has no token.
func (o *ServerOptions) CertificateSuffices() bool { return o.RequireClientCert || o.ClientCAs != nil }

// OwnClientCAs returns the CAs against which the node verifies client certificates itself, because the server that accepts
// its connections may trust others too. It returns nil if the node relies on that server.
func (o *ServerOptions) OwnClientCAs(log *slog.Logger) *x509.CertPool {
	if o.ClientCAs == nil && o.Mounted && o.RequireClientCert {
		return o.HandshakeTLS(log).ClientCAs
	}
	return o.ClientCAs
}

// LacksRequiredCert reports whether the configuration of [WithTLS] would have rejected a connection for its lack of a
// client certificate. state is nil for a connection without TLS.
func (o *ServerOptions) LacksRequiredCert(state *tls.ConnectionState) bool {
	switch o.staticClientAuth() {
	case tls.RequireAndVerifyClientCert:
		return state == nil || len(state.VerifiedChains) == 0
	case tls.RequireAnyClientCert: // a callback verifies the certificate, which leaves no chains
		return state == nil || len(state.PeerCertificates) == 0
	default:
		return false
	}
}

// staticClientAuth returns what the configuration of [WithTLS] requires of clients.
func (o *ServerOptions) staticClientAuth() tls.ClientAuthType {
	if static, ok := o.tls.(staticTLS); ok {
		return static.config.ClientAuth
	}
	return tls.NoClientCert
}

// hasServerCert reports whether the TLS settings are sufficient for listening.
func (o *ServerOptions) hasServerCert() bool {
	c := o.ListenTLS(slog.Default())
	return c != nil && (len(c.Certificates) > 0 || c.GetCertificate != nil || c.GetConfigForClient != nil)
}

// isEncrypted reports whether callers reach the node over TLS. For a mounted node, only its URLs can show that.
func (o *ServerOptions) isEncrypted(c *Config) bool {
	if !o.Mounted {
		return o.hasServerCert()
	}
	isSecure := func(url string) bool { return strings.HasPrefix(NormalizeURL(url), "wss://") }
	return isSecure(o.MountURL) || slices.ContainsFunc(c.AdvertisedURLs, isSecure)
}

// unusedTLSSettings returns warnings about the parts of the node's TLS configuration that have no effect.
func (o *ServerOptions) unusedTLSSettings(c *Config) (warnings []SecurityWarning) {
	setting := o.protections.setBy[tlsProtection]
	if c.TLSCert != "" {
		setting = "Config.TLSCert (" + EnvVar("TLSCert") + ")"
	}
	warn := func(problem, fix string) {
		warnings = append(warnings, SecurityWarning{Setting: setting, Problem: setting + " " + problem, Fix: fix})
	}
	if o.hasServerCert() && !o.isEncrypted(c) {
		warn("sets a certificate, but the node is mounted at a ws:// URL",
			"configure TLS on your HTTP server, and mount the node at a wss:// URL")
	}
	if o.Mounted && o.LacksRequiredCert(nil) && !o.RequireClientCert {
		warn("requires client certificates, but a mounted node does not verify them", "name their CAs with WithClientCAs")
	}
	if static, ok := o.tls.(staticTLS); ok && !o.Mounted && static.config.ClientAuth == tls.NoClientCert {
		if static.config.GetConfigForClient != nil {
			warn("has GetConfigForClient, so any client certificates that it requires protect only the node's own port",
				"set ClientAuth and ClientCAs on the outer tls.Config too or, if you require none, use GetCertificate")
		} else if static.config.ClientCAs != nil {
			warn("has ClientCAs, but requests no client certificate", "set ClientAuth to tls.RequireAndVerifyClientCert")
		}
	}
	setting = "WithClientCAs"
	switch {
	case o.ClientCAs == nil:
	case !o.Mounted && o.HandshakeTLS(slog.Default()).ClientAuth == tls.NoClientCert:
		warn("is set, but the node requests no client certificate", "pass WithTLS a tls.Config with ClientAuth")
	case o.Authenticate == nil && !o.RequireClientCert:
		warn("is set, but nothing checks the certificates", "add an access file or an authenticator")
	}
	return warnings
}

// ignoredVariables returns warnings about the variables that ask for a protection which the node lacks. A program
// may provide the protection in another way, for example with a file that a flag names.
func (o *ServerOptions) ignoredVariables(c *Config, env environment) (warnings []SecurityWarning) {
	check := func(variable string, inEffect bool, problem, fix string) {
		if value, _ := env.Lookup(variable); value != "" && !inEffect {
			warnings = append(warnings, SecurityWarning{Setting: variable, Problem: variable + " " + problem, Fix: fix})
		}
	}
	const ignored = "is ignored by this program, so "
	const readEnv = "pass the result of mpreg.ConfigFromEnv to NewServer"
	dialing := o.DialTLS(slog.Default())
	hasOwnCAs := dialing != nil && dialing.RootCAs != nil

	check(EnvVar("TokenFile"), o.requiresToken(), ignored+"the node requires no token", readEnv)
	check(EnvVar("TLSCA"), hasOwnCAs, ignored+"the node trusts the system's CAs", readEnv)
	if o.Mounted {
		check(EnvVar("TLSCert"), o.isEncrypted(c) || o.hasServerCert(), "does not apply to a mounted node",
			"configure TLS on your HTTP server, and mount the node at a wss:// URL")
	} else {
		check(EnvVar("TLSCert"), o.hasServerCert(), ignored+"the node listens without TLS", readEnv)
	}
	check(EnvVar("TLSClientCA"), o.VerifiesClientCerts(), ignored+"the node requires no client certificate", readEnv)
	check(variableAccess, o.AccessFile != nil, ignored+"its rules are not enforced", "load it with package access")
	return warnings
}

// ignoresClientToken reports whether MPREG_TOKEN is set for a node that accepts every caller. That is not a
// [SecurityWarning], which would appear among the node's problems, because the variable may be meant for a client in the
// same process or shell.
func (o *ServerOptions) ignoresClientToken() bool {
	if o.IgnoreEnvironment || o.AuthenticatesCallers() {
		return false
	}
	token, _ := readEnvironmentIfPossible().Lookup(envPrefix + "TOKEN")
	return token != ""
}

// readEnvironmentIfPossible is [readEnvironment] for a program that may not use .env at all, and so must not
// fail because the file is unreadable, or block because it is a named pipe.
func readEnvironmentIfPossible() environment {
	if info, err := os.Stat(dotEnv); err == nil && info.Mode().IsRegular() {
		if env, err := readEnvironment(); err == nil {
			return env
		}
	}
	return environment{new(dotenv.File)}
}

// isStrict returns the value of MPREG_STRICT_SECURITY, without parsing any other variable.
func (e environment) isStrict() (bool, error) {
	name := EnvVar("StrictSecurity")
	if err := e.checkVariable(name, dotenv.Required); err != nil {
		return false, err
	}
	value, ok := e.Lookup(name)
	if !ok {
		return false, nil
	}
	c, err := configFrom(envconfig.MapLookuper(map[string]string{name: value}))
	return c.StrictSecurity, err
}
