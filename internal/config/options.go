package config

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/textfile"
)

// DialFunc mirrors mpreg.DialFunc.
type DialFunc func(ctx context.Context, network, addr string) (net.Conn, error)

// CommonOptions are the settings that nodes and clients share.
type CommonOptions struct {
	Logger *slog.Logger
	Codec  codec.Codec
	Dial   DialFunc
	Peers  func(context.Context) ([]string, error) // see mpreg.WithPeers

	RequireClientCert bool // reject callers without a certificate

	tls    tlsSource                  // nil if there is none
	token  *string                    // nil if there is none; fmt does not follow the pointer
	tokens *textfile.Source[[]string] // overrides token if non-nil
}

// ServerOptions are the settings of a node that are not part of its [Config].
type ServerOptions struct {
	CommonOptions
	Listener       net.Listener
	Mounted        bool
	MountURL       string
	Authenticate   hook.Authenticator
	Authorize      hook.Authorizer // for commands that run here
	AuthorizeEntry hook.Authorizer // for commands that clients send here
	EntryPolicy    hook.Policy     // if not nil, it is used in place of AuthorizeEntry, with which it agrees
	ListFilter     hook.ListFilter
	Audit          hook.AuditLog // may be nil
	Tracer         hook.Tracer
	Invoker        hook.Invoker // the interceptor chain; nil if there are no interceptors
}

// StaleFiles names the kinds of files whose current contents are not fully in effect.
func (o *ServerOptions) StaleFiles(log *slog.Logger) (names []string) {
	check := func(name string, source any) {
		if s, ok := source.(interface{ Stale(*slog.Logger) bool }); ok && s.Stale(log) {
			names = append(names, name)
		}
	}
	check("access file", o.ListFilter)
	check("TLS files", o.tls)
	if o.tokens != nil {
		check("token file", o.tokens)
	}
	return names
}

// HasCustomAuthorizer reports whether application code authorizes calls.
func (o *ServerOptions) HasCustomAuthorizer() bool {
	return o.Authorize != nil || o.AuthorizeEntry != nil && o.EntryPolicy == nil
}

// validate rejects options that would otherwise fail later with an obscure error.
func (o *ServerOptions) validate() error {
	c := o.ListenTLS(slog.Default())
	if !o.Mounted && c != nil && len(c.Certificates) == 0 && c.GetCertificate == nil && c.GetConfigForClient == nil {
		return errors.New("mpreg: WithTLS: tls.Config has no server certificate")
	}
	if !o.Mounted {
		return nil
	}
	if o.Listener != nil {
		return errors.New("mpreg: WithMount and WithListener are mutually exclusive")
	}
	if o.RequireClientCert {
		return errors.New("mpreg: WithMount: a mounted node cannot verify client certificates; set the client CA on the enclosing HTTP server instead")
	}
	if err := CheckURLs([]string{o.MountURL}); err != nil {
		return fmt.Errorf("mpreg: WithMount: %s", err.Message)
	}
	return nil
}
