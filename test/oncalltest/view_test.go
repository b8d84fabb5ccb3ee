package oncalltest_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

type object = map[string]any

type problem struct {
	Kind, Title, Detail, Message string
	EffectOf                     string `json:"effect_of"`
	Critical                     bool
}

// view returns the problem list, as the web UI gets it when it has just been opened.
func (w *world) view(zip *gzip.Writer) []problem {
	var entry *mpregtest.Node
	servers := make(map[string]*mpreg.Server)
	for i, n := range w.Nodes() {
		if w.running()[i] != nil {
			servers[n.Server().ID()] = n.Server()
			if entry == nil && n.Server().Status().Ready {
				entry = n
			}
		}
	}
	var nodes []object
	for _, m := range entry.Server().Members() {
		node := object{"member": m}
		if s := servers[m.ID]; s != nil && m.State == mpreg.MemberAlive {
			node["status"] = s.Status()
			node["activity"] = s.Activity()
			node["errors"], _ = mpreg.Call[[]mpreg.RequestRecord](w.ctx, s.Client(), "mpreg.requests", mpreg.Kwargs{"errors": true})
		}
		nodes = append(nodes, node)
	}
	var body bytes.Buffer
	zip.Reset(&body)
	testkit.Must(w.t, errors.Join(json.NewEncoder(zip).Encode(object{"nodes": nodes}), zip.Close()))
	web := http.Client{Transport: &http.Transport{DialContext: w.Dial, DisableKeepAlives: true}}
	request, err := http.NewRequestWithContext(w.ctx, http.MethodPost, "http"+strings.TrimPrefix(entry.URL(), "ws")+"/page/problems", &body)
	testkit.Must(w.t, err)
	response, err := web.Do(request)
	testkit.Must(w.t, err)
	defer response.Body.Close()
	var report struct{ Problems []problem }
	testkit.Must(w.t, json.NewDecoder(response.Body).Decode(&report))
	return slices.DeleteFunc(report.Problems, func(p problem) bool {
		return p.Kind == "recent" || strings.HasPrefix(p.Title, "Memory") // that of the real machine
	})
}
