package config

import (
	"context"
	"fmt"

	"github.com/mpreg/mpreg/internal/hook"
)

// A protection is a security setting of which a node has at most one, so that a later option would replace an earlier one.
type protection struct {
	name string
	fix  string // how to get the effect of two options
}

const combineAuthorizers = "pass one authorizer that makes both checks"

var (
	tlsProtection             = protection{"TLS configuration", "put all TLS settings into one option"}
	tokenProtection           = protection{"token", "pass only one; to accept several tokens, use TokenFromFile"}
	authenticatorProtection   = protection{"authenticator", "pass only one: combine yours with AnyOf, or omit the first of an access file's options"}
	authorizerProtection      = protection{"authorizer", combineAuthorizers}
	entryAuthorizerProtection = protection{"entry authorizer", combineAuthorizers}
	drainAuthorizerProtection = protection{"drain authorizer", "pass only one; with an access file, grant mpreg.drain there"}
	accessFileProtection      = protection{"access rules", "put all callers into one access file"}
)

// AccessFileOption is the name of an access file's options in an error.
const AccessFileOption = "access.File.Options"

// protections records which option has set each protection, to report those that were replaced.
type protections struct {
	setBy    map[protection]string
	replaced []error
}

// record notes that an option has set p or, unless enabled, has removed it.
func (r *protections) record(p protection, option string, enabled bool) {
	if earlier, ok := r.setBy[p]; ok {
		r.replaced = append(r.replaced, fmt.Errorf("%s replaces the %s of an earlier %s; %s", option, p.name, earlier, p.fix))
	}
	if !enabled {
		delete(r.setBy, p)
		return
	}
	if r.setBy == nil {
		r.setBy = make(map[protection]string)
	}
	r.setBy[p] = option
}

// SetAuthenticator sets the authenticator for the option with the given name.
func (o *ServerOptions) SetAuthenticator(option string, a hook.Authenticator) {
	o.protections.record(authenticatorProtection, option, a != nil)
	o.Authenticate = a
	o.logIn = nil
}

// SetAccessFileAuthenticator sets the authenticator of an access file.
func (o *ServerOptions) SetAccessFileAuthenticator(logIn hook.LoginFunc) {
	o.SetAuthenticator(AccessFileOption, func(ctx context.Context, c hook.Credentials) (hook.Identity, error) {
		identity, _, err := logIn(ctx, c)
		return identity, err
	})
	o.logIn = logIn
}

// AuthenticatesByAccessFile reports whether the authenticator is that of an access file.
func (o *ServerOptions) AuthenticatesByAccessFile() bool { return o.logIn != nil }

// LogIn calls the node's authenticator. The login is nil unless that is the authenticator of an access file.
func (o *ServerOptions) LogIn(ctx context.Context, c hook.Credentials) (hook.Identity, hook.Login, error) {
	if o.logIn != nil {
		return o.logIn(ctx, c)
	}
	identity, err := o.Authenticate(ctx, c)
	return identity, nil, err
}

// SetAuthorizer implements mpreg.WithAuthorizer.
func (o *ServerOptions) SetAuthorizer(a hook.Authorizer) {
	o.protections.record(authorizerProtection, "WithAuthorizer", a != nil)
	o.Authorize = a
}

// SetEntryAuthorizer implements mpreg.WithEntryAuthorizer.
func (o *ServerOptions) SetEntryAuthorizer(a hook.Authorizer) {
	o.protections.record(entryAuthorizerProtection, "WithEntryAuthorizer", a != nil)
	o.AuthorizeEntry = a
}

// SetDrainAuthorizer sets the drain authorizer for the option with the given name.
func (o *ServerOptions) SetDrainAuthorizer(option string, a hook.Authorizer) {
	o.protections.record(drainAuthorizerProtection, option, a != nil)
	o.AuthorizeDrain = a
}

// SetAccessFile sets the rules of an access file.
func (o *ServerOptions) SetAccessFile(file hook.AccessFile) {
	o.protections.record(accessFileProtection, AccessFileOption, true)
	o.AccessFile = file
}
