package kubetest_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// The control plane, the callers and the workers run on the cluster's only machine, which routes between the pods.
const (
	machineName    = "machine"
	machineAddress = "10.88.0.1"
	podRange       = "10.88.0.0/16"
	serviceRange   = "10.96.0.0/16"
	apiURL         = "https://127.0.0.1:6443"

	resolvConf = "search default.svc.cluster.local svc.cluster.local cluster.local\nnameserver " + machineAddress + "\noptions ndots:5\n"
)

// corefile caches answers for 30 s, as a typical cluster does. Its second block stands in for the internet's servers.
const corefile = `cluster.local {
	errors
	kubernetes {
		kubeconfig %s test
		ttl 30
	}
	cache 30
	loadbalance
}
. {
	template ANY ANY {
		rcode NXDOMAIN
	}
}
`

// cluster is a running control plane with a kubelet.
type cluster struct {
	api     apiClient
	kubelet *kubelet
}

func startCluster(t *testing.T) *cluster {
	t.Helper()
	// Packets for the address of a removed pod vanish, which is harder on a caller than a rejection.
	shell(t, fmt.Sprintf(`mount -t tmpfs tmpfs /run
		ip link set lo up
		ip address add %s/32 dev lo
		ip route add blackhole %s
		ip link add name services up type bridge
		ip route add %s dev services src %[1]s
		echo 1 > /proc/sys/net/ipv4/ip_forward`, machineAddress, podRange, serviceRange))
	// If /etc/resolv.conf is a link into /run, its target has to be created again.
	shell(t, `target=$(readlink -m /etc/resolv.conf)
		case $target in /run/*) install -D /dev/null "$target" ;; esac
		mount --bind `+writeFile(t, work("resolv.conf"), resolvConf)+` "$target"`)

	c := &cluster{api: startAPIServer(t)}
	c.kubelet = startKubelet(t, c.api)
	startProgram(t, "kube-controller-manager", "--kubeconfig="+work("kubeconfig"), "--leader-elect=false", "--secure-port=0",
		"--controllers=deployment,replicaset,statefulset,endpoint,endpointslice,disruption,garbagecollector,serviceaccount")
	// The zeros keep kube-proxy from changing the settings of the kernel.
	startProgram(t, "kube-proxy", "--kubeconfig="+work("kubeconfig"), "--proxy-mode=nftables", "--hostname-override="+machineName,
		"--conntrack-max-per-core=0", "--conntrack-tcp-timeout-established=0", "--conntrack-tcp-timeout-close-wait=0", "--oom-score-adj=0")
	startProgram(t, "coredns", "-conf", writeFile(t, work("Corefile"), fmt.Sprintf(corefile, work("kubeconfig"))))

	await(t, "the default service account", func() error {
		return c.api.do(t.Context(), http.MethodGet, namespacePath+"/serviceaccounts/default", nil, nil)
	})
	await(t, "CoreDNS", func() error {
		_, err := net.DefaultResolver.LookupHost(t.Context(), "kubernetes.default.svc")
		return err
	})
	enforcePodSecurity(t)
	return c
}

func startProgram(t *testing.T, name string, args ...string) {
	t.Helper()
	daemon(t, name, exec.Command(name, args...))
}

// startAPIServer also points kubectl at the server.
func startAPIServer(t *testing.T) apiClient {
	t.Helper()
	ca, token := testkit.NewCA(t), rand.Text()
	cert, key := ca.Issue("kube-apiserver")
	startProgram(t, "etcd", "--data-dir=/run/etcd", // in memory, because a slow disk would stall the cluster
		"--listen-client-urls=http://127.0.0.1:2379", "--advertise-client-urls=http://127.0.0.1:2379")
	startProgram(t, "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--bind-address=127.0.0.1",
		"--advertise-address="+machineAddress, "--service-cluster-ip-range="+serviceRange,
		"--tls-cert-file="+cert, "--tls-private-key-file="+key,
		"--token-auth-file="+writeFile(t, work("tokens.csv"), token+",admin,admin,system:masters\n"),
		"--service-account-issuer="+apiURL, "--service-account-key-file="+cert, "--service-account-signing-key-file="+key,
		"--watch-cache=false", // the cache needs a newer etcd than conda-forge has
		"--feature-gates=TranslateStreamCloseWebsocketRequests=false") // the kubelet speaks websockets, but not SPDY
	t.Setenv("KUBECACHEDIR", work("kubectl"))
	t.Setenv("KUBECONFIG", writeFile(t, work("kubeconfig"), fmt.Sprintf(`apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: admin}}]
clusters: [{name: test, cluster: {server: %q, certificate-authority: %q}}]
users: [{name: admin, user: {token: %q}}]
`, apiURL, ca.File, token)))

	api := apiClient{&http.Client{Transport: &http.Transport{TLSClientConfig: ca.Trusted(), MaxIdleConnsPerHost: 32}}, token}
	t.Cleanup(api.client.CloseIdleConnections)
	await(t, "the API server", func() error { return api.do(t.Context(), http.MethodGet, "/readyz", nil, nil) })
	return api
}

// enforcePodSecurity makes the API server reject pods that violate the profile "restricted", and checks that it does.
func enforcePodSecurity(t *testing.T) {
	t.Helper()
	shell(t, "kubectl label namespace default pod-security.kubernetes.io/enforce=restricted")
	await(t, "the rejection of an unrestricted pod", func() error {
		out, err := kubectl(t.Context(), "run", "unrestricted", "--image=shop:1", "--dry-run=server")
		if err != nil && strings.Contains(err.Error(), `violates PodSecurity "restricted`) {
			return nil
		}
		return fmt.Errorf("got %q, %v", out, err)
	})
}

func kubectl(ctx context.Context, args ...string) (string, error) {
	return output(ctx, append([]string{"kubectl"}, args...)...)
}

// awaitPods waits until exactly n pods have the labels, and all are ready. It returns them.
func (c *cluster) awaitPods(t *testing.T, n int, labels map[string]string) (pods []*pod) {
	t.Helper()
	await(t, fmt.Sprintf("%d ready pods with %v", n, labels), func() error {
		pods = c.kubelet.list(labels)
		if ready := serving(pods); len(pods) != n || len(ready) != n {
			return fmt.Errorf("%d of %d pods are ready", len(ready), len(pods))
		}
		return nil
	})
	return pods
}

// mpreg runs the command in the pod, through kubectl.
func (p *pod) mpreg(t *testing.T, args ...string) (string, error) {
	return kubectl(t.Context(), append([]string{"exec", p.Metadata.Name, "--", "/mpreg"}, args...)...)
}

// awaitCluster waits until the first pods of a manifest form one healthy cluster. They may have started alone, because
// CoreDNS also caches that a name has no address yet.
func awaitCluster(t *testing.T, pods []*pod) {
	t.Helper()
	for _, p := range pods {
		await(t, "the nodes to find each other", func() error {
			out, err := p.mpreg(t, "peers")
			if err == nil && strings.Count(out, "alive") != len(pods) {
				err = fmt.Errorf("the members at %s are:\n%s", p.Metadata.Name, out)
			}
			return err
		})
	}
	await(t, "the doctor to find no problem", func() error {
		_, err := pods[0].mpreg(t, "doctor", "--fail-on", "warning")
		return err
	})
}
