package kubetest_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
)

const (
	requireVariable = "MPREG_TEST_KUBERNETES"
	// The test passes these directories to its copy in the namespaces, and to the stand-in for Docker.
	workVariable = "KUBETEST_WORK"
	logsVariable = "KUBETEST_LOGS"

	// patience limits a wait for the cluster. It only has to end a test that is stuck.
	patience = 4 * time.Minute
)

// isolation is the command that runs a program in namespaces of its own.
var isolation = []string{"unshare", "--net", "--pid", "--mount-proc", "--kill-child"}

// TestMain is also the main function of the stand-in for Docker, which is a link to the test binary.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) != "docker" {
		testkit.Main(m)
	} else if err := docker(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "docker:", err)
		os.Exit(1)
	}
}

// TestKubernetes has all scenarios as subtests, because they share the images and the control plane.
func TestKubernetes(t *testing.T) {
	if os.Getenv(workVariable) == "" {
		requireTools(t)
		buildShop(t) // here, because it may download modules
		runIsolated(t)
		return
	}
	if os.Getpid() != 1 {
		t.Fatalf("%s is set outside the test's namespaces", workVariable)
	}
	t.Chdir(work("shop"))
	c := startCluster(t)
	t.Run("StatefulSet", func(t *testing.T) { testStatefulSet(t, c) })
	t.Run("Shop", func(t *testing.T) { testShop(t, c) })
}

// work returns a path in the directory that holds everything but logs.
func work(elem ...string) string {
	return filepath.Join(os.Getenv(workVariable), filepath.Join(elem...))
}

func requireTools(t *testing.T) {
	t.Helper()
	for _, name := range []string{
		"etcd", "kube-apiserver", "kube-controller-manager", "kube-proxy", "kubectl", "coredns", "prometheus",
		"ip", "nft", "nsenter", "unshare",
	} {
		testkit.Program(t, requireVariable, name)
	}
	const probe = "ip link add name a type veth peer name b && nft add table ip probe"
	if out, err := exec.Command(isolation[0], slices.Concat(isolation[1:], []string{"sh", "-c", probe})...).CombinedOutput(); err != nil {
		testkit.Missing(t, requireVariable, fmt.Sprintf("root, and a kernel with namespaces, veth and nftables (%v: %s)", err, out))
	}
	if os.Getenv(requireVariable) == "require" {
		t.Setenv("MPREG_TEST_PYTHON", "require")
		t.Setenv("MPREG_TEST_NODE", "require")
	}
	testkit.Python(t)
	testkit.NodeJS(t)
}

// runIsolated runs the test again as the first process of new namespaces.
func runIsolated(t *testing.T) {
	t.Helper()
	self, err := os.Executable()
	testkit.Must(t, err)
	args := slices.Concat(isolation[1:], []string{self, "-test.v", "-test.run=" + flag.Lookup("test.run").Value.String()})
	if deadline, ok := t.Deadline(); ok {
		args = append(args, "-test.timeout="+(time.Until(deadline)*19/20).String()) // so that the copy reports where it is stuck
	}
	cmd := exec.CommandContext(t.Context(), isolation[0], args...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return strings.HasSuffix(strings.ToLower(name), "_proxy")
	})
	cmd.Env = append(cmd.Env, logsVariable+"="+t.ArtifactDir(), "GOPROXY=off")
	cmd.Stdout = t.Output()
	cmd.Stderr = cmd.Stdout

	// The namespaces must also end if this process is killed. The kernel sends the signal when the parent thread ends.
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	testkit.Must(t, cmd.Run())
}
