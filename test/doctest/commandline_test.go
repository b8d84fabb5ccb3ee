package doctest_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// TestFirstCluster follows the tutorial for a cluster of three.
func TestFirstCluster(t *testing.T) {
	program := build(t, "./examples/curl")
	install(t)
	d := onFreePorts(t, read(t, "docs/getting-started/cluster.md"), "ws")
	t.Chdir(t.TempDir())
	start := d.section(t, "Start three nodes")
	stops := terminals(t, strings.ReplaceAll(start.block(t, "sh"), "go run ./examples/curl", program), os.Interrupt)
	awaitCommand(t, "mpreg call add 1 2 --node b && mpreg call add 1 2 --node c")
	session(t, start)
	session(t, d.section(t, "Call through any node"))
	stops[1]()
	session(t, d.section(t, "Stop a node"))
}

// TestSecuredCluster follows the tutorial for a cluster with TLS and a token.
func TestSecuredCluster(t *testing.T) {
	install(t)
	original := read(t, "docs/getting-started/security.md")
	d := onFreePorts(t, original, "wss")
	home := t.TempDir()
	t.Setenv("HOME", home)
	create := original.section(t, "Create a certificate and a token") // mpreg cert prints the default port
	run(t, "sh", "-ec", create.block(t, "sh"))
	t.Chdir(filepath.Join(home, "mpreg-secure"))
	session(t, create)
	terminals(t, d.section(t, "Start the nodes").block(t, "sh"), os.Interrupt)
	awaitCommand(t, "mpreg call echo 1 --node b && mpreg call echo 1 --node c")
	session(t, d.section(t, "Call from the shell"))

	if got, err := echoFromEnv(t.Context()); got != "hi" || err != nil {
		t.Errorf("echo with ClientFromEnv = %q, %v, want hi", got, err)
	}
	client, err := secureClient(os.Getenv("MPREG_URL"))
	testkit.Must(t, err)
	defer client.Close()
	if got, err := mpreg.Call[string](t.Context(), client, "echo", "hi"); got != "hi" || err != nil {
		t.Errorf("echo from Go = %q, %v", got, err)
	}

	// The other machine's node loads its files and settings, but is not started: its hosts do not exist.
	machines := d.section(t, "Add other machines")
	run(t, "sh", "-ec", machines.block(t, "sh"))
	run(t, "sh", "-ec", "mkdir db1; cp db1.example.com.pem db1.example.com-key.pem ca.pem cluster.token db1")
	t.Chdir("db1")
	testkit.Must(t, os.WriteFile(".env", []byte(machines.block(t, "ini")), 0o600))
	cfg, err := mpreg.ConfigFromEnv()
	testkit.Must(t, err)
	_, err = mpreg.NewServer(cfg)
	testkit.Must(t, err)
}

// TestCurl runs the calls in the HTTP guide.
func TestCurl(t *testing.T) {
	session(t, startCurlExample(t, read(t, "docs/guides/http.md")))
}
