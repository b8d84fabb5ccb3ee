package main

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/mpreg/mpreg"
)

// survey asks all nodes what they have counted, again and again. Rates are the differences between two looks.
type survey struct {
	client   *mpreg.Client
	limit    time.Duration // for the answers of a node
	only     string        // name or id of the one node to ask; empty for all
	function string        // the one function to show; empty for all
	last     map[string]reading

	mu     sync.Mutex
	denied map[string]error // by the name of the node that keeps its error messages from the caller
}

// reading is what a node has answered.
type reading struct {
	at       time.Time
	status   status
	activity []mpreg.Activity
	err      error

	recent    []mpreg.RequestRecord // errors
	recentErr error
}

// detailed reports whether the node has the keyword arguments of mpreg.activity and mpreg.requests. They are as old
// as the field cpus.
func (r *reading) detailed() bool { return r.status.CPUs > 0 }

// askedAtOnce bounds the nodes that are asked at a time.
const askedAtOnce = 16

// look asks the cluster. A node that does not answer is no error: its row says so.
func (s *survey) look(ctx context.Context) (*overview, error) {
	members, err := mpreg.Call[[]member](ctx, s.client.With(mpreg.Timeout(s.limit)), "mpreg.peers")
	if err != nil {
		return nil, err
	}
	entry := ""
	if len(members) > 0 {
		entry = members[0].Name
	}
	members = slices.DeleteFunc(members, func(m member) bool { return s.only != "" && m.ID != s.only && m.Name != s.only })
	members = withoutRestarted(members)
	readings := make([]reading, len(members))
	var asking sync.WaitGroup
	places := make(chan struct{}, askedAtOnce)
	for i, m := range members {
		if m.State != "alive" { // a suspect node would hold up the picture
			continue
		}
		places <- struct{}{}
		asking.Go(func() {
			readings[i] = s.read(ctx, &m, entry)
			<-places
		})
		if i == 0 {
			asking.Wait() // the questions to the others pass this node, and would count as its requests
		}
	}
	asking.Wait()
	return s.compare(members, readings), ctx.Err()
}

// withoutRestarted drops the suspect and dead members whose URLs a newer node has taken over. Names are no evidence,
// because they need not be unique.
func withoutRestarted(members []member) []member {
	return slices.DeleteFunc(slices.Clone(members), func(m member) bool {
		return (m.State == "suspect" || m.State == "dead") && len(m.URLs) > 0 && slices.ContainsFunc(members, func(other member) bool {
			return slices.Equal(other.URLs, m.URLs) && (other.State == "alive" || other.Since.After(m.Since))
		})
	})
}

// read asks one node, through the node named entry.
func (s *survey) read(ctx context.Context, m *member, entry string) (r reading) {
	node := s.client.With(mpreg.OnNode(m.ID), mpreg.Timeout(s.limit))
	if r.status, r.err = mpreg.Call[status](ctx, node, "mpreg.status"); r.err != nil {
		return r
	}
	var options []any
	if r.detailed() {
		options = append(options, mpreg.Kwargs{"detail": true})
	}
	if r.activity, r.err = mpreg.Call[[]mpreg.Activity](ctx, node, "mpreg.activity", options...); r.err != nil {
		return r
	}
	r.at = time.Now()
	r.activity = slices.DeleteFunc(r.activity, func(a mpreg.Activity) bool { return !s.shows(a.Name) })
	hasErrors := s.function != "" || slices.ContainsFunc(r.activity, func(a mpreg.Activity) bool { return a.Errors+a.Failed > 0 })
	if !r.detailed() || !hasErrors {
		return r
	}
	if r.recentErr = s.denial(entry, m.Name); r.recentErr == nil {
		r.recent, r.recentErr = mpreg.Call[[]mpreg.RequestRecord](ctx, node, "mpreg.requests", mpreg.Kwargs{"errors": true, "function": s.function})
		s.noteDenial(r.recentErr)
	}
	return r
}

func (s *survey) shows(function string) bool { return s.function == "" || function == s.function }

// denial returns the error with which one of the nodes has denied mpreg.requests, if any. It is not asked again,
// because each denial goes to its audit log.
func (s *survey) denial(nodes ...string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, node := range nodes {
		if err := s.denied[node]; err != nil {
			return err
		}
	}
	return nil
}

func (s *survey) noteDenial(err error) {
	if e, ok := errors.AsType[*mpreg.Error](err); ok && denied(err, "mpreg.requests") {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.denied == nil {
			s.denied = make(map[string]error)
		}
		s.denied[e.Node] = err
	}
}
