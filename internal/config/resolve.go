package config

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"strings"
)

// Resolve validates a node's settings, loads the credential files that c names into o, and
// returns c normalized and with its defaults.
func Resolve(c Config, o *ServerOptions) (Config, error) {
	c = c.normalized()
	if err := c.validate(); err != nil {
		return Config{}, err
	}
	if err := o.loadFiles(&c); err != nil {
		return Config{}, err
	}
	if err := o.validate(); err != nil {
		return Config{}, err
	}
	return c.withDefaults(), nil
}

func (o *CommonOptions) loadFiles(c *Config) error {
	if cmp.Or(c.TLSCert, c.TLSKey, c.TLSCA, c.TLSClientCA) != "" {
		if o.tls != nil {
			return errors.New("mpreg: the program sets TLS itself, so that the files of " + EnvVar("TLSCert") + " and its kin would have no effect")
		}
		apply, err := WithTLSFiles(c.TLSCert, c.TLSKey, c.TLSCA, c.TLSClientCA)
		if err != nil {
			return err
		}
		apply(o)
	}
	if c.TokenFile != "" {
		if o.HasToken() {
			return errors.New("mpreg: the program sets the token itself, so that the file of " + EnvVar("TokenFile") + " would have no effect")
		}
		apply, err := WithTokenFile(c.TokenFile)
		if err != nil {
			return err
		}
		apply(o)
	}
	return nil
}

// LogWarnings logs the settings and environment variables that are accepted but probably mistaken.
func LogWarnings(log *slog.Logger, c *Config, o *ServerOptions) {
	warnings := append(envWarnings.take(), c.lint()...)
	if o.ListenTLS(log) != nil && o.MountURL == "" {
		for _, url := range c.AdvertisedURLs {
			if rest, ok := strings.CutPrefix(url, "ws://"); ok {
				warnings = append(warnings, fmt.Sprintf("%s is advertised, but the node listens with TLS: write wss://%s", url, rest))
			}
		}
	}
	for _, text := range warnings {
		if text != accessIgnoredWarning || o.AuthorizeEntry == nil {
			log.Warn(text)
		}
	}
}
