package doctest_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
)

// serveHost serves mux, in which a node with the settings cfg is mounted.
func serveHost(cfg *mpreg.Config, mux *http.ServeMux, listener net.Listener) error {
	host := &http.Server{Handler: mux, TLSConfig: &tls.Config{ClientAuth: tls.RequestClientCert}}
	err := host.ServeTLS(listener, cfg.TLSCert, cfg.TLSKey)
	return err
}

func Example_ownTLS() {
	files := clusterSecrets()
	files["access.toml"] = `caller = [{ name = "hosts", certificate = "example.com", node = true, node_call = [] }]`
	defer inDirWith(files)()
	file, err := access.Open("access.toml")
	check(err)
	certificate, err := tls.LoadX509KeyPair("node.pem", "node-key.pem")
	check(err)
	pool := x509.NewCertPool()
	pool.AddCert(certificate.Leaf)
	cfg := mpreg.Config{StrictSecurity: true}

	config := &tls.Config{
		Certificates: []tls.Certificate{certificate},
		RootCAs:      pool,
		ClientCAs:    pool,
		ClientAuth:   tls.RequireAndVerifyClientCert,
	}
	server, err := mpreg.NewServer(cfg, append(file.Options(nil), mpreg.WithTLS(config), mpreg.WithClientCAs(pool))...)
	check(err)
	defer runUntilStopped(server)()
	fmt.Println(server.Status().NodeEntries)
	// Output: map[hosts:[]]
}
