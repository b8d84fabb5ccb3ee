package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/mpreg/mpreg"
)

// credentials are what a command shows to a node, and which nodes it trusts.
type credentials struct {
	Token     string `env:"MPREG_TOKEN" placeholder:"TOKEN" help:"Token to present to the node. Command lines are visible to other users, so prefer the environment variable. [$$${env}]"`
	TokenFile string `env:"MPREG_TOKEN_FILE" placeholder:"FILE" help:"File whose first line is the token. --token takes precedence. [$$${env}]"`
	CA        string `name:"ca" aliases:"tls-ca" env:"MPREG_CA,MPREG_TLS_CA" placeholder:"FILE" help:"PEM file of CAs to trust for wss:// instead of the system roots. [$$${env}, $$MPREG_TLS_CA]"`
	TLSCert   string `env:"MPREG_TLS_CERT" placeholder:"FILE" help:"Client certificate for mutual TLS. [$$${env}]"`
	TLSKey    string `env:"MPREG_TLS_KEY" placeholder:"FILE" help:"Private key for --tls-cert. [$$${env}]"`

	TLSServerName string `env:"MPREG_TLS_SERVER_NAME" placeholder:"NAME" help:"Name to verify in the certificates of nodes, instead of the host of each URL. [$$${env}]"`
}

// options returns the options of a client that has these credentials.
func (c *credentials) options() ([]mpreg.ClientOption, error) {
	options := []mpreg.ClientOption{mpreg.WithTLSServerName(strings.TrimSpace(c.TLSServerName))}
	if token := strings.TrimSpace(c.Token); token != "" { // a secret that comes from a file may end with a new line
		options = append(options, mpreg.WithToken(token))
	} else if c.TokenFile != "" {
		option, err := mpreg.TokenFromFile(c.TokenFile)
		if err != nil {
			return nil, about(err, "--token-file (MPREG_TOKEN_FILE)")
		}
		options = append(options, option)
	}
	if c.CA != "" {
		if _, err := mpreg.TLSFromFiles(mpreg.TLSFiles{CA: c.CA}); err != nil {
			return nil, about(err, "--ca (MPREG_CA or MPREG_TLS_CA)")
		}
	}
	if c.CA != "" || c.TLSCert != "" || c.TLSKey != "" {
		option, err := mpreg.TLSFromFiles(mpreg.TLSFiles{Cert: c.TLSCert, Key: c.TLSKey, CA: c.CA})
		if err != nil {
			return nil, about(err, "--tls-cert and --tls-key (MPREG_TLS_CERT and MPREG_TLS_KEY)")
		}
		options = append(options, option)
	}
	return options, nil
}

// about returns the error of a file with the names of the flags that can have named it.
func about(err error, flags string) error {
	if cause := errors.Unwrap(err); cause != nil {
		err = cause
	}
	return usageError{fmt.Errorf("%s: %w", flags, err)}
}
