package main

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/mpreg/mpreg"
)

// A history records the calls for one counter, to which each write adds 1.
type history struct {
	name string

	mu         sync.Mutex
	operations []porcupine.Operation
	failed     int
}

// An input is the kind of an operation in a history.
type input int

const (
	read input = iota
	write
	failedWrite // which may take effect at any later time, or never
)

// call reads or writes the counter, and records the outcome.
func (h *history) call(ctx context.Context, client *mpreg.Client, kind input) error {
	op := porcupine.Operation{Input: kind, Call: time.Now().UnixNano()}
	var err error
	if kind == read {
		op.Call -= int64(maxAge) // a stale read is one that seems to have begun earlier
		op.Output, err = mpreg.Call[int](ctx, client, "get", h.name)
	} else {
		op.Output, err = mpreg.Call[int](ctx, client, "add", h.name, 1)
	}
	op.Return = time.Now().UnixNano()

	h.mu.Lock()
	defer h.mu.Unlock()
	if err != nil {
		h.failed++
		if kind == read {
			return err
		}
		op.Input = failedWrite
		op.Return = op.Call // from then on, the model may apply it
	}
	h.operations = append(h.operations, op)
	return err
}

// A counterState is the state of [counterModel]. It counts the failed writes that have not been seen to take
// effect. Leaving each of them open instead would make the checker try all their orders.
type counterState struct{ total, uncertain int }

var counterModel = porcupine.Model{
	Init: func() any { return counterState{} },
	Step: func(state, kind, output any) (bool, any) {
		s := state.(counterState)
		switch kind {
		case failedWrite:
			s.uncertain++
			return true, s
		case write:
			s.total++
		}
		total := output.(int)
		unexplained := total - s.total
		return unexplained >= 0 && unexplained <= s.uncertain, counterState{total, s.uncertain - unexplained}
	},
}

func (h *history) isLinearizable() bool { return porcupine.CheckOperations(counterModel, h.operations) }

func TestModelRejectsLostAndRepeatedWrites(t *testing.T) {
	for second, want := range map[int]bool{1: false, 2: true, 3: false} {
		h := history{operations: []porcupine.Operation{
			{Input: write, Output: 1, Call: 1, Return: 2},
			{Input: write, Output: second, Call: 3, Return: 4},
		}}
		if got := h.isLinearizable(); got != want {
			t.Errorf("the totals 1 and %d are linearizable: got %t, want %t", second, got, want)
		}
	}
}
