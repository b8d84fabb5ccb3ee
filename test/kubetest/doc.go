// Package kubetest follows docs/getting-started/kubernetes.md on a real Kubernetes control plane, and runs the manifests
// of the directory deploy there. It contains only tests.
//
// These programs are real: etcd, kube-apiserver with Pod Security admission, kube-controller-manager, kube-proxy, kubectl,
// CoreDNS and Prometheus. The tests have stand-ins for the rest:
//
//   - The scheduler and the kubelet. A pod is a process with its own network namespace, root directory and user. It has
//     its environment, secrets that are updated, probes, restarts, a grace period and "kubectl exec". Resource limits and
//     seccomp are not applied.
//   - "docker build", which reads a Dockerfile's last stage.
//   - The Prometheus Operator and service discovery. The PodMonitor is translated into a scrape configuration.
//
// The test binary runs itself again in new network, mount and PID namespaces, which have no route out. However that
// process ends, the kernel then ends all others and removes their networks.
//
// The tests need Linux, root and the programs that ".ci/run kubernetes" installs. Without those they are skipped, unless
// MPREG_TEST_KUBERNETES=require. Pass -v for the counts of calls, and -artifacts to keep the log of each process.
package kubetest
