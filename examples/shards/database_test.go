package main

import (
	"crypto/rand"
	"database/sql"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// forEachDatabase runs a test on an empty database of each kind.
func forEachDatabase(t *testing.T, test func(t *testing.T, source string)) {
	testkit.Slow(t)
	t.Run("SQLite", func(t *testing.T) { test(t, sqliteFile(t)) })
	t.Run("PostgreSQL", func(t *testing.T) { test(t, startPostgres(t)) })
}

func TestIsPostgres(t *testing.T) {
	for source, want := range map[string]bool{
		"postgres://app@db/counters":    true,
		"host=db user=app":              true,
		"host=/run/postgresql":          true,
		" dbname = counters":            true,
		"connect_timeout=5 service=app": true,
		"counters.db":                   false,
		"my counters.db":                false,
		"shard=1/counters.db":           false,
		"/data/host=a/counters.db":      false,
	} {
		if got := isPostgres(source); got != want {
			t.Errorf("isPostgres(%q) = %t, want %t", source, got, want)
		}
	}
}

func sqliteFile(t *testing.T) string { return filepath.Join(t.TempDir(), "counters.db") }

// startPostgres runs a server on loopback until the test ends, and returns its URL.
func startPostgres(t *testing.T) string {
	// The user nobody could not reach a directory of t.TempDir, so initdb creates its own.
	data := filepath.Join(os.TempDir(), "shards-postgres-"+rand.Text())
	t.Cleanup(func() { testkit.Must(t, os.RemoveAll(data)) })
	if out, err := postgresCommand(t, "initdb", "--no-sync", "--auth=trust", "--username=test", data).CombinedOutput(); err != nil {
		t.Fatalf("initdb: %v\n%s", err, out)
	}

	port := testkit.FreePort(t)
	server := postgresCommand(t, "postgres", "-D", data, "-h", "127.0.0.1", "-p", port, "--unix_socket_directories=", "--fsync=off")
	server.Stderr = t.Output()
	server.Cancel = func() error { return server.Process.Signal(os.Interrupt) }
	testkit.Must(t, server.Start())
	t.Cleanup(func() { _ = server.Wait() })

	url := "postgres://test@127.0.0.1:" + port + "/postgres?sslmode=disable"
	db, err := sql.Open("pgx", url)
	testkit.Must(t, err)
	defer db.Close()
	testkit.Eventually(t, "a running PostgreSQL", func() bool { return db.PingContext(t.Context()) == nil })
	return url
}

// postgresCommand returns a command for a program of Debian's package postgresql. It skips the test without one.
func postgresCommand(t *testing.T, name string, args ...string) *exec.Cmd {
	servers, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	if len(servers) == 0 {
		if os.Getenv("MPREG_TEST_POSTGRES") == "require" {
			t.Fatal("PostgreSQL is not installed")
		}
		t.Skip("PostgreSQL is not installed")
	}
	argv := append([]string{filepath.Join(filepath.Dir(servers[0]), name)}, args...)
	if os.Geteuid() == 0 { // PostgreSQL refuses to run as root
		argv = append([]string{"setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"}, argv...)
	}
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	cmd.Dir = os.TempDir()
	return cmd
}
