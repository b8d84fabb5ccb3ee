package kubetest_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg/internal/testkit"
)

// kubelet stands in for the scheduler and the kubelet. It runs every pod of the namespace "default".
type kubelet struct {
	t       *testing.T
	api     apiClient
	running sync.WaitGroup

	mu   sync.Mutex
	pods map[string]*pod // by UID, including those that have ended
}

func startKubelet(t *testing.T, api apiClient) *kubelet {
	t.Helper()
	k := &kubelet{t: t, api: api, pods: map[string]*pod{}}
	mux := http.NewServeMux()
	mux.HandleFunc("/exec/default/{pod}/{container}", k.serveExec)
	server := httptest.NewTLSServer(mux)
	t.Cleanup(server.Close)
	testkit.Must(t, api.do(t.Context(), http.MethodPost, "/api/v1/nodes", object{
		"metadata": object{"name": machineName},
		"status": object{
			"addresses":       []object{{"type": "InternalIP", "address": "127.0.0.1"}},
			"daemonEndpoints": object{"kubeletEndpoint": object{"Port": server.Listener.Addr().(*net.TCPAddr).Port}},
			"conditions":      []object{{"type": "Ready", "status": "True"}},
		},
	}, nil))

	events, err := api.open(t.Context(), http.MethodGet, namespacePath+"/pods?watch=true", nil)
	testkit.Must(t, err)
	k.running.Go(func() {
		defer events.Close()
		k.report("watching pods", k.watch(json.NewDecoder(events)))
	})
	t.Cleanup(k.running.Wait)
	return k
}

// report fails the test with an error, unless the end of the test has caused it.
func (k *kubelet) report(what string, err error) {
	if err != nil && k.t.Context().Err() == nil {
		k.t.Errorf("%s: %v", what, err)
	}
}

// watch starts each new pod, and tells a pod when it is deleted.
func (k *kubelet) watch(events *json.Decoder) error {
	for {
		var event struct {
			Type   string
			Object struct {
				podObject
				Message string // of an error
			}
		}
		if err := events.Decode(&event); err != nil {
			return err
		} else if event.Type == "ERROR" {
			return errors.New(event.Object.Message)
		}
		k.mu.Lock()
		p := k.pods[event.Object.Metadata.UID]
		if p == nil {
			p = newPod(k.api, event.Object.podObject, len(k.pods))
			k.pods[p.Metadata.UID] = p
			k.running.Go(func() { k.report("pod "+p.Metadata.Name, p.run(k.t.Context())) })
		}
		k.mu.Unlock()
		if event.Object.Metadata.DeletionTimestamp != "" {
			p.markDeleted()
		}
	}
}

// list returns the pods that have the labels and have not ended, oldest first.
func (k *kubelet) list(labels map[string]string) (pods []*pod) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range k.pods {
		matches := !p.ended.Load()
		for name, value := range labels {
			matches = matches && p.Metadata.Labels[name] == value
		}
		if matches {
			pods = append(pods, p)
		}
	}
	slices.SortFunc(pods, func(a, b *pod) int { return cmp.Compare(a.index, b.index) })
	return pods
}

// serving returns the pods that are ready and have not been deleted.
func serving(pods []*pod) []*pod {
	return slices.DeleteFunc(slices.Clone(pods), func(p *pod) bool { return !p.ready.Load() || p.deleted.Err() != nil })
}

// serveExec runs a command of "kubectl exec", without input or a terminal.
func (k *kubelet) serveExec(w http.ResponseWriter, r *http.Request) {
	pods := k.list(nil)
	i := slices.IndexFunc(pods, func(p *pod) bool { return p.Metadata.Name == r.PathValue("pod") && p.process.Load() != nil })
	if i < 0 {
		http.NotFound(w, r)
		return
	}
	conn, err := (&websocket.Upgrader{Subprotocols: []string{"v5.channel.k8s.io"}}).Upgrade(w, r, nil)
	if err != nil {
		return // Upgrade has responded
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(k.t.Context(), patience)
	defer cancel()

	// The first byte of a message is its channel: 1 and 2 are the outputs, and 3 is the status.
	stdout, stderr := &channel{1}, &channel{2}
	cmd := pods[i].command(ctx, r.URL.Query()["command"])
	cmd.Stdout, cmd.Stderr = stdout, stderr
	status, _ := json.Marshal(exitStatus(cmd.Run()))
	for _, message := range [][]byte{*stdout, *stderr, append([]byte{3}, status...)} {
		_ = conn.WriteMessage(websocket.BinaryMessage, message) // kubectl reports a broken connection
	}
	_ = conn.WriteMessage(websocket.CloseMessage, websocket.FormatCloseMessage(websocket.CloseNormalClosure, ""))
	for err == nil { // closing with unread messages would reset the connection
		_, _, err = conn.ReadMessage()
	}
}

// channel collects the output of a command.
type channel []byte

func (c *channel) Write(data []byte) (int, error) {
	*c = append(*c, data...)
	return len(data), nil
}

// exitStatus returns what a kubelet reports about the end of a command.
func exitStatus(err error) object {
	if err == nil {
		return object{"status": "Success"}
	}
	status := object{"status": "Failure", "message": fmt.Sprint(err)}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		status["reason"] = "NonZeroExitCode"
		status["details"] = object{"causes": []object{{"reason": "ExitCode", "message": strconv.Itoa(exit.ExitCode())}}}
	}
	return status
}
