package page

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/diagnosis"
	"github.com/mpreg/mpreg/internal/hook"
)

// The limits of POST /page/problems.
const (
	maxProblems     = 200
	maxDiagnoses    = 4 // at once; further requests fail, and the UI sends its next sample
	transferTimeout = 10 * time.Second
)

// A diagnoser serves POST /page/problems. The UI sends what it has read from the nodes, and gets the problems in it.
// The node adds nothing to it, so the response holds only what the caller's token could read.
type diagnoser struct {
	server *mpreg.Server
	slots  chan struct{}
}

func newDiagnoser(s *mpreg.Server) *diagnoser {
	return &diagnoser{server: s, slots: make(chan struct{}, maxDiagnoses)}
}

func (d *diagnoser) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := d.authorize(r); err != nil {
		reject(w, err)
		return
	}
	select {
	case d.slots <- struct{}{}:
		defer func() { <-d.slots }()
	default:
		http.Error(w, "the node is busy with other viewers", http.StatusTooManyRequests)
		return
	}
	// A slow caller must not keep its slot. An application's middleware may not support deadlines.
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(transferTimeout))
	sample, err := readSample(http.MaxBytesReader(w, r.Body, maxSampleBytes))
	if err != nil {
		reject(w, err)
		return
	}
	sample.Time = time.Now() // the sample's times are those of nodes, and a browser's clock may be far off
	response := reportOn(sample)
	_ = control.SetWriteDeadline(time.Now().Add(transferTimeout))
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	_ = json.NewEncoder(w).Encode(response) // fails if the caller is gone
}

// authorize lets only those use the node's memory who can have a sample, which starts with the list of members. Server.Handle
// would require a permission that tokens for the UI lack.
func (d *diagnoser) authorize(r *http.Request) error {
	client, err := d.server.ClientFor(r.WithContext(context.WithValue(r.Context(), hook.ExtensionKey{}, true)))
	if err != nil {
		return err
	}
	client, _ = hook.ListingPrefix(r.Context(), client, "mpreg.").(*mpreg.Client) // only the permission matters
	if _, err := client.Call(r.Context(), "mpreg.peers"); errors.Is(err, mpreg.PermissionDenied) {
		return err
	}
	return nil
}

// A report is the response of the endpoint. The UI answers its questions in the next sample.
type report struct {
	Problems []*diagnosis.Problem `json:"problems,omitempty"`
	Describe []string             `json:"describe,omitempty"`
	Witness  string               `json:"witness,omitempty"` // a node's ID
}

func reportOn(sample *diagnosis.Sample) *report {
	problems := diagnosis.Diagnose(sample)
	questions := diagnosis.QuestionsAbout(sample)
	r := &report{Problems: problems[:min(len(problems), maxProblems)], Describe: questions.Describe}
	if questions.Witness != nil {
		r.Witness = questions.Witness.ID
	}
	return r
}

func reject(w http.ResponseWriter, err error) {
	status := http.StatusBadRequest
	switch {
	case errors.Is(err, errTooLarge):
		status = http.StatusRequestEntityTooLarge
	case errors.Is(err, mpreg.Unauthenticated):
		w.Header().Set("WWW-Authenticate", "Bearer")
		status = http.StatusUnauthorized
	case errors.Is(err, mpreg.PermissionDenied):
		status = http.StatusForbidden
	case errors.Is(err, mpreg.Unavailable), errors.Is(err, mpreg.Internal):
		status = http.StatusServiceUnavailable
	}
	http.Error(w, err.Error(), status)
}
