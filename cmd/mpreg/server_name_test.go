package main

import (
	"path/filepath"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestServerName(t *testing.T) {
	t.Setenv("MPREG_CONTEXT_FILE", filepath.Join(t.TempDir(), "contexts.json"))
	ca := testkit.NewCA(t)
	cert, key := ca.IssueName("shop")
	flags := []string{"--port", "0", "--tls-cert", cert, "--tls-key", key, "--tls-ca", ca.File, "--tls-server-name", "shop"}
	seed, stopSeed := serve(t, flags...)
	defer stopSeed()
	_, stop := serve(t, append(flags, "--peers", seed, "--name", "second")...)
	defer stop()

	expect(t, exitNotExecuted, "set MPREG_TLS_SERVER_NAME", "peers", "--url", seed, "--ca", ca.File)
	expect(t, exitOK, "", "context", "set", "shop", "--url", seed, "--ca", ca.File, "--tls-server-name", "shop")
	testkit.Eventually(t, "the second node has joined", func() bool {
		return execute(t.Context(), "", "status", "--context", "shop", "--node", "second").status == exitOK
	})
	expect(t, exitOK, "2 alive", "doctor", "--context", "shop")
	expect(t, exitNotExecuted, "--tls-server-name shop", "call", "missing", "--url", seed, "--ca", ca.File, "--tls-server-name", "shop")
	expect(t, exitUsage, "--tls-server-name: invalid server name", "serve", "--port", "0", "--tls-server-name", "wss://shop")
}
