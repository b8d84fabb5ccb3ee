package httpapi

import (
	"net/http"

	"github.com/mpreg/mpreg/internal/nodestate"
)

// ServeHealth is the liveness probe. It succeeds while the node is serving or draining.
func (h *Handler) ServeHealth(w http.ResponseWriter, _ *http.Request) {
	h.writeProbe(w, h.node.Reached(nodestate.Serving) && !h.node.Reached(nodestate.Stopped), "node is not serving")
}

// ServeReady is the readiness probe. It fails with the [Handler.NotReadyReason], if there is one.
func (h *Handler) ServeReady(w http.ResponseWriter, _ *http.Request) {
	reason := h.NotReadyReason()
	h.writeProbe(w, reason == "", reason)
}

// Exchanging is the [Handler.NotReadyReason] of a node that has met its peers, and will soon be ready.
const Exchanging = "node is exchanging function lists with its peers"

// NotReadyReason returns why the node should not receive calls, or "" if it is ready.
func (h *Handler) NotReadyReason() string {
	switch {
	case !h.node.Reached(nodestate.Serving):
		return "node is not serving yet"
	case h.node.Reached(nodestate.LameDuck):
		return "node is draining"
	}
	if e := h.cluster.Readiness.JoinError(); e != nil {
		return e.Message
	}
	if h.loading() {
		return "supervised workers have not registered their functions yet"
	}
	h.cluster.AdvanceJoin()
	if h.cluster.Condition().Joining {
		return Exchanging
	}
	return ""
}

func (h *Handler) writeProbe(w http.ResponseWriter, ok bool, reason string) {
	h.closeIfStopping(w) // an application may mount a probe on its own
	w.Header().Set("Cache-Control", "no-store")
	if !ok {
		http.Error(w, reason, http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = w.Write([]byte("ok\n")) // fails only if the client has disconnected
}
