package config

import (
	"cmp"
	"fmt"
)

// ClientFromEnv implements mpreg.ClientFromEnv. It returns the URLs, and an option that sets the credentials.
func ClientFromEnv() (urls string, credentials func(*CommonOptions), err error) {
	get := func(name string) string {
		value, ok, failure := LookupEnv(envPrefix + name)
		if ok {
			err = cmp.Or(err, failure)
		}
		return value
	}
	urls = cmp.Or(get("URL"), fmt.Sprintf("ws://127.0.0.1:%d", DefaultPort))
	token := get("TOKEN")
	files := Config{TLSCert: get("TLS_CERT"), TLSKey: get("TLS_KEY"), TLSCA: cmp.Or(get("TLS_CA"), get("CA"))}
	files.TLSServerName = get("TLS_SERVER_NAME")
	if token == "" {
		files.TokenFile = get("TOKEN_FILE")
	}
	var loaded CommonOptions
	WithToken(token)(&loaded)
	if err := cmp.Or(err, loaded.loadFiles(&files)); err != nil {
		return "", nil, err
	}
	return urls, func(o *CommonOptions) { *o = loaded }, nil
}
