package config

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/config/tlsfile"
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

	RequireClientCert bool   // reject callers without a certificate
	TLSServerName     string // see mpreg.WithTLSServerName
	InMemory          bool   // see [hook.InMemory]

	tls       tlsSource                  // nil if there is none
	token     *string                    // nil if there is none; fmt does not follow the pointer
	tokens    *textfile.Source[[]string] // overrides token if non-nil
	tokenFunc *tokenFunc                 // nil unless token and tokens both are

	protections protections
}

// ServerOptions are the settings of a node that are not part of its [Config].
type ServerOptions struct {
	CommonOptions
	Listener       net.Listener
	Mounted        bool
	MountURL       string
	ClientCAs      *x509.CertPool // see mpreg.WithClientCAs
	Authenticate   hook.Authenticator
	logIn          hook.LoginFunc  // non-nil if Authenticate is that of an access file
	Authorize      hook.Authorizer // for commands that run here
	AuthorizeEntry hook.Authorizer // for commands that clients send here
	AuthorizeDrain hook.Authorizer // for mpreg.drain; nil rejects all callers
	AccessFile     hook.AccessFile // may be nil
	Tracer         hook.Tracer
	Invoker        hook.Invoker // the interceptor chain; nil if there are no interceptors
	Outgoing       any          // the interceptors of in-process clients, in a type of package mpreg

	IgnoreEnvironment bool // see [hook.IgnoreEnvironment]
}

// StaleFiles names the kinds of files whose current contents are not fully in effect.
func (o *ServerOptions) StaleFiles(log *slog.Logger) (names []string) {
	if o.AccessFile != nil && o.AccessFile.Stale() {
		names = append(names, "access file")
	}
	if files, ok := o.tls.(*tlsfile.Source); ok && files.Stale(log) {
		names = append(names, "TLS files")
	}
	if o.tokens != nil && o.tokens.Stale(log) {
		names = append(names, "token file")
	}
	return names
}

// ChecksEntry reports whether the node authorizes the calls that enter the cluster through it.
func (o *ServerOptions) ChecksEntry() bool { return o.AccessFile != nil || o.AuthorizeEntry != nil }

// AuthorizesCalls reports whether the node has an access file, or an authorizer for calls.
func (o *ServerOptions) AuthorizesCalls() bool { return o.Authorize != nil || o.ChecksEntry() }

// HasCustomAuthorizer reports whether application code authorizes calls.
func (o *ServerOptions) HasCustomAuthorizer() bool {
	return o.Authorize != nil || o.AuthorizeEntry != nil
}

// validate rejects options that would otherwise fail later with an obscure error.
func (o *ServerOptions) validate() error {
	if !o.Mounted && o.ListenTLS(slog.Default()) != nil && !o.hasServerCert() {
		return errors.New("mpreg: WithTLS: tls.Config has no server certificate")
	}
	if !o.Mounted {
		return nil
	}
	if o.Listener != nil {
		return errors.New("mpreg: WithMount and WithListener are mutually exclusive")
	}
	if err := CheckURLs([]string{o.MountURL}); err != nil {
		return fmt.Errorf("mpreg: WithMount: %s", err.Message)
	}
	return nil
}
