package mpreg_test

import (
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestConnectErrorIsNotRepetitive checks that a client prints the prefix, code and execution status
// once, however many nodes rejected it.
func TestConnectErrorIsNotRepetitive(t *testing.T) {
	a, b := nodetest.Serve(t, mpreg.Config{ClusterID: "a"}), nodetest.Serve(t, mpreg.Config{ClusterID: "b"})
	client := nodetest.Connect(t, a.URL()+","+b.URL(), mpreg.WithClusterID("c"))
	_, err := client.Call(t.Context(), "echo", 1)
	if !errors.Is(err, mpreg.WrongCluster) {
		t.Fatalf("got %v, want wrong_cluster", err)
	}
	for _, part := range []string{"mpreg: ", "wrong_cluster", "not executed", `cluster "a"`, `cluster "b"`} {
		if n := strings.Count(err.Error(), part); n != 1 {
			t.Errorf("%q occurs %d times in: %v", part, n, err)
		}
	}
}

// TestReadyErrorHasOnePrefix checks the error of Ready after Serve has failed.
func TestReadyErrorHasOnePrefix(t *testing.T) {
	taken, _ := testkit.Listen(t)
	defer taken.Close()
	addr, _ := taken.Addr().(*net.TCPAddr)
	s := nodetest.NewServer(t, mpreg.Config{Host: "127.0.0.1", Port: addr.Port})
	failure := s.Serve(t.Context())
	err := s.Ready(t.Context())
	if failure == nil || !errors.Is(err, failure) || strings.Count(err.Error(), "mpreg: ") != 1 {
		t.Errorf("Serve: %v; Ready: %v", failure, err)
	}
}

// TestHintsSuggestValidValues checks that a hint is withheld where its value would be rejected too.
func TestHintsSuggestValidValues(t *testing.T) {
	t.Setenv("MPREG_PORT", "none")
	if _, err := mpreg.ConfigFromEnv(); err == nil || strings.Contains(err.Error(), "-1") {
		t.Errorf("MPREG_PORT=none: %v", err)
	}
	if _, err := nodetest.Connect(t, "none").Call(t.Context(), "echo", 1); err == nil || strings.Contains(err.Error(), "empty") {
		t.Errorf("a client of the URL none: %v", err)
	}
}
