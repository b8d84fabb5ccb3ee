package kubetest_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// pod is the life cycle of a pod with one container.
type pod struct {
	podObject
	api       apiClient
	index     int // among all pods that the kubelet has seen
	address   string
	container containerSpec
	env       []string // set before process

	deleted     context.Context // canceled when the pod is deleted
	markDeleted context.CancelFunc
	process     atomic.Pointer[os.Process]
	ready       atomic.Bool
	killed      atomic.Bool // by the test, so that its exit is expected
	ended       atomic.Bool
}

func newPod(api apiClient, o podObject, index int) *pod {
	p := &pod{podObject: o, api: api, index: index, container: o.Spec.Containers[0]}
	p.address = fmt.Sprintf("10.88.%d.%d", 1+index/250, 1+index%250)
	p.deleted, p.markDeleted = context.WithCancel(context.Background())
	return p
}

func (p *pod) path() string { return namespacePath + "/pods/" + p.Metadata.Name }

// endpoint returns the address of a named port.
func (p *pod) endpoint(name string) string {
	for _, port := range p.container.Ports {
		if port.Name == name {
			return net.JoinHostPort(p.address, strconv.Itoa(port.ContainerPort))
		}
	}
	return "no port named " + name
}

// kill ends the container without a warning, as a lack of memory would. It is then restarted.
func (p *pod) kill() error {
	p.killed.Store(true)
	return p.process.Load().Kill()
}

// run schedules the pod, runs it until it is deleted, and removes it. A container that fails is an error.
func (p *pod) run(ctx context.Context) error {
	defer p.ended.Store(true)
	binding := object{"metadata": object{"name": p.Metadata.Name}, "target": object{"name": machineName}}
	if err := p.api.do(ctx, http.MethodPost, p.path()+"/binding", binding, nil); err != nil {
		return err
	}
	args, err := p.createSandbox(ctx)
	for err == nil && p.deleted.Err() == nil {
		if err = p.runContainer(ctx, args); p.killed.Swap(false) {
			err = p.setReady(ctx, false)
		}
	}
	if err != nil {
		return fmt.Errorf("%w\n%s", err, logTail(p.Metadata.Name))
	}
	return errors.Join(p.removeSandbox(ctx), p.api.do(ctx, http.MethodDelete, p.path(), object{"gracePeriodSeconds": 0}, nil))
}

// runContainer runs the container once. It succeeds if the container exits cleanly within the grace period of a deletion.
func (p *pod) runContainer(ctx context.Context, args []string) error {
	log, err := openLog(p.Metadata.Name)
	if err != nil {
		return err
	}
	defer log.Close()
	ctx, fail := context.WithCancelCause(ctx) // which kills the process
	var tasks sync.WaitGroup
	defer tasks.Wait()
	defer fail(nil)
	cmd := p.command(ctx, args)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return err
	}
	p.process.Store(cmd.Process)
	for _, task := range []func(context.Context) error{p.probeReadiness, p.probeLiveness, p.updateSecrets, p.terminate} {
		tasks.Go(func() { fail(task(ctx)) })
	}
	err = cmd.Wait()
	if err == nil && p.deleted.Err() == nil {
		return errors.New("the container has exited by itself")
	}
	return errors.Join(err, context.Cause(ctx))
}

// terminate sends SIGTERM when the pod is deleted, and returns when the grace period is over.
func (p *pod) terminate(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-p.deleted.Done():
	}
	_ = p.process.Load().Signal(syscall.SIGTERM) // runContainer notices if it has exited
	pause(ctx, seconds(p.Spec.TerminationGracePeriodSeconds))
	return errors.New("the container has outlasted its grace period")
}

func (p *pod) probeReadiness(ctx context.Context) error {
	probe := p.container.ReadinessProbe
	err := p.setReady(ctx, false)
	for failures := 0; err == nil && pause(ctx, seconds(probe.PeriodSeconds)); {
		if failures++; p.passes(ctx, probe) {
			failures = 0
		}
		if ready := failures == 0; ready != p.ready.Load() && (ready || failures >= probe.FailureThreshold) {
			err = p.setReady(ctx, ready)
		}
	}
	return err
}

func (p *pod) probeLiveness(ctx context.Context) error {
	probe := p.container.LivenessProbe
	for failures := 0; failures < probe.FailureThreshold && pause(ctx, seconds(probe.PeriodSeconds)); {
		if failures++; p.deleted.Err() != nil || p.passes(ctx, probe) {
			failures = 0
		}
	}
	return errors.New("the container has failed its liveness probe")
}

// prober is like a kubelet's client: it has no certificate, verifies none, and keeps no connection.
var prober = &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}

func (p *pod) passes(ctx context.Context, probe probeSpec) bool {
	ctx, cancel := context.WithTimeout(ctx, seconds(probe.TimeoutSeconds))
	defer cancel()
	url := strings.ToLower(probe.HTTPGet.Scheme) + "://" + p.endpoint(probe.HTTPGet.Port) + probe.HTTPGet.Path
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return false
	}
	response, err := prober.RoundTrip(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode < http.StatusBadRequest
}

// setReady reports the pod's status, from which the controllers derive rollouts and endpoints.
func (p *pod) setReady(ctx context.Context, ready bool) error {
	status := "False"
	if ready {
		status = "True"
	}
	now := time.Now().UTC().Format(time.RFC3339)
	p.ready.Store(ready)
	return p.api.do(ctx, http.MethodPatch, p.path()+"/status", object{"status": object{
		"phase": "Running", "podIP": p.address, "podIPs": []object{{"ip": p.address}},
		"conditions": []object{{"type": "Ready", "status": status, "lastTransitionTime": now}},
	}}, nil)
}

// volume returns the volume of a mount, which the API server has checked to exist.
func (p *pod) volume(name string) volumeSpec {
	return p.Spec.Volumes[slices.IndexFunc(p.Spec.Volumes, func(v volumeSpec) bool { return v.Name == name })]
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }
