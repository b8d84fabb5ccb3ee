package hosttest_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestSystemdSecrets follows the installation steps of deploy/mpreg.service in a temporary directory, and then
// runs a node as the unit would: unprivileged, with the unit's environment and working directory.
func TestSystemdSecrets(t *testing.T) {
	const id = "65534" // stands in for the user and the group mpreg
	h := newCluster(t).host("a", west)
	data, err := os.ReadFile("../../deploy/mpreg.service")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(data), "\nUser=mpreg\nGroup=mpreg\n") {
		t.Fatal("the unit does not run as the user and group mpreg")
	}
	root, work := t.TempDir(), t.TempDir()
	if err := os.Chmod(filepath.Dir(root), 0o755); err != nil {
		t.Fatal(err)
	}
	unit := strings.NewReplacer("/etc/mpreg", root+"/etc", "/usr/local/bin", root, "/etc/systemd/system", root,
		"-g mpreg", "-g "+id).Replace(string(data))
	lines := func(pattern string) (text string) {
		for _, match := range regexp.MustCompile("(?m)^"+pattern).FindAllStringSubmatch(unit, -1) {
			text += match[1] + "\n"
		}
		return text
	}
	install := h.command(t.Context(), "sh", "-ec", `chmod 755 "$2"; cp "$1" mpreg; : >mpreg.service; PATH=$PWD:$PATH; umask 077
`+lines(`#   ((?:mpreg|install) .*)`), "sh", binary(t), root)
	install.Dir = work
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	node := h.command(t.Context(), "sh", "-eac", lines(`Environment=(.*)`)+". "+lines(`EnvironmentFile=-(.*)`)+
		"exec setpriv --reuid="+id+" --regid="+id+" --clear-groups "+lines(`ExecStart=(.*)`))
	node.Dir = strings.TrimSpace(lines(`WorkingDirectory=(.*)`))
	launch(t, "the node", node).line()

	call := h.command(t.Context(), binary(t), "call", "--url", "wss://localhost:6747",
		"--ca", "ca.pem", "--token-file", "cluster.token", "echo", "1")
	call.Dir = work
	if out, err := call.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
