package config

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/sethvargo/go-envconfig"

	"github.com/mpreg/mpreg/internal/config/dotenv"
	"github.com/mpreg/mpreg/internal/nearest"
)

// checkSecurity fails if the options, c or the environment ask for a protection that is not in effect. A warning would
// not do, because the node would serve strangers until somebody reads it.
func (o *ServerOptions) checkSecurity(c *Config) error {
	problems := slices.Concat(o.protections.replaced, o.unusedTLSSettings(c))
	if !o.IgnoreEnvironment {
		env := readEnvironmentIfPossible()
		problems = append(problems, o.ignoredVariables(c, env)...)

		// The variable applies even if c does not come from the environment, which is a mistake that it must catch.
		asked, err := env.only("StrictSecurity")
		if err != nil {
			return err
		}
		c.StrictSecurity = c.StrictSecurity || asked.StrictSecurity
	}
	switch {
	case len(problems) > 0:
		return fmt.Errorf("mpreg: protection not in effect: %w", errors.Join(problems...))
	case c.StrictSecurity && !o.AuthenticatesCallers():
		return fmt.Errorf("mpreg: Config.StrictSecurity (%s) is set, but the node has no authentication; "+
			"give it a token file (MPREG_TOKEN_FILE), an access file, an authenticator or a client CA", EnvVar("StrictSecurity"))
	}
	return nil
}

// AuthenticatesCallers reports whether a caller needs a token or a verified certificate.
func (o *ServerOptions) AuthenticatesCallers() bool {
	return o.requiresToken() || o.verifiesClientCerts()
}

// ServesOnlyOwnMachine reports whether the node rejects other machines for its lack of authentication.
func (o *ServerOptions) ServesOnlyOwnMachine(c *Config) bool {
	return !c.Insecure && !o.AuthenticatesCallers()
}

func (o *ServerOptions) requiresToken() bool { return o.Authenticate != nil || o.HasToken() }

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

const mountWithTLS = "configure TLS on your HTTP server, and mount the node at a wss:// URL"

// unusedTLSSettings describes the parts of the node's TLS configuration that have no effect.
func (o *ServerOptions) unusedTLSSettings(c *Config) (problems []error) {
	setting := o.protections.setBy[tlsProtection]
	if c.TLSCert != "" {
		setting = "Config.TLSCert (" + EnvVar("TLSCert") + ")"
	}
	report := func(problem, fix string) { problems = append(problems, fmt.Errorf("%s %s; %s", setting, problem, fix)) }
	if o.hasServerCert() && !o.isEncrypted(c) {
		report("sets a certificate, but the node is mounted at a ws:// URL", mountWithTLS)
	}
	switch static := o.staticConfig(); {
	case static.ClientAuth >= tls.VerifyClientCertIfGiven && static.ClientCAs == nil && o.ClientCAs == nil && !hasCallback(static):
		report("has no ClientCAs, so it accepts the client certificates of every public CA", "set ClientCAs")
	case o.Mounted || static.ClientAuth != tls.NoClientCert:
	case static.GetConfigForClient != nil:
		report("has GetConfigForClient, so any client certificates that it requires protect only the node's own port",
			"set ClientAuth and ClientCAs on the outer tls.Config too or, if you require none, use GetCertificate")
	case static.ClientCAs != nil:
		report("has ClientCAs, but requests no client certificate", "set ClientAuth to tls.RequireAndVerifyClientCert")
	}
	setting = "WithClientCAs"
	if o.ClientCAs != nil && o.Authenticate == nil && !o.RequireClientCert {
		report("is set, but nothing checks the certificates", "add an access file or an authenticator")
	}
	return problems
}

// ignoredVariables describes the variables that ask for a protection which the node lacks, including misspelled ones.
// A program may provide the protection in another way, for example with a file that a flag names.
func (o *ServerOptions) ignoredVariables(c *Config, env environment) (problems []error) {
	check := func(variable string, inEffect bool, problem, fix string) {
		if inEffect {
			return
		}
		if err := env.checkVariable(variable, dotenv.Required); err != nil {
			problems = append(problems, err)
		} else if value, _ := env.Lookup(variable); value != "" {
			problems = append(problems, fmt.Errorf("%s %s; %s, or unset the variable", variable, problem, fix))
		}
		problems = append(problems, env.misspellings(variable)...)
	}
	if !c.StrictSecurity && !o.AuthenticatesCallers() {
		problems = env.misspellings(EnvVar("StrictSecurity"))
	}
	const ignored = "is ignored by this program, so "
	const readEnv = "pass the result of mpreg.ConfigFromEnv to NewServer"
	dialing := o.DialTLS(slog.Default())
	hasOwnCAs := dialing != nil && dialing.RootCAs != nil

	check(EnvVar("TokenFile"), o.requiresToken(), ignored+"the node requires no token", readEnv)
	check(EnvVar("TLSCA"), hasOwnCAs, ignored+"the node trusts the system's CAs", readEnv)
	if o.Mounted {
		check(EnvVar("TLSCert"), o.isEncrypted(c) || o.hasServerCert(), "does not apply to a mounted node", mountWithTLS)
	} else {
		check(EnvVar("TLSCert"), o.hasServerCert(), ignored+"the node listens without TLS", readEnv)
	}
	check(EnvVar("TLSClientCA"), o.verifiesClientCerts(), ignored+"the node requires no client certificate", readEnv)
	check(variableAccess, o.AccessFile != nil, ignored+"its rules are not enforced", "load it with package access")
	return problems
}

// misspellings describes the unknown variables that are probably meant as the given one.
func (e environment) misspellings(variable string) (problems []error) {
	for _, name := range e.unknown() {
		if value, _ := e.Lookup(name); value != "" && nearest.Name(name, knownVariables()) == variable {
			problems = append(problems, fmt.Errorf("unknown environment variable %s; rename it to %s, or unset it", name, variable))
		}
	}
	return problems
}

// lintOpenNode warns of variables that do not change whom a node without authentication serves. They are no errors,
// because they may be meant for a client or another node in the same process or shell.
func (o *ServerOptions) lintOpenNode(c *Config) (warnings []string) {
	if o.IgnoreEnvironment || o.AuthenticatesCallers() {
		return nil
	}
	env := readEnvironmentIfPossible()
	if token, _ := env.Lookup(envPrefix + "TOKEN"); token != "" {
		warnings = append(warnings, "MPREG_TOKEN only applies to clients, so this node requires no token; "+
			"to require one, name a token file in MPREG_TOKEN_FILE or Config.TokenFile")
	}
	if asked, _ := env.only("Insecure"); asked.Insecure && !c.Insecure {
		warnings = append(warnings, "MPREG_INSECURE is ignored by this program; pass the result of mpreg.ConfigFromEnv to NewServer, or set Config.Insecure")
	}
	return warnings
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

// only returns the configuration that the variable of one field gives, without parsing any other variable.
func (e environment) only(field string) (Config, error) {
	name := EnvVar(field)
	if err := e.checkVariable(name, dotenv.Required); err != nil {
		return Config{}, err
	}
	value, ok := e.Lookup(name)
	if !ok {
		return Config{}, nil
	}
	return configFrom(envconfig.MapLookuper(map[string]string{name: value}))
}
