package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"os"
	"reflect"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit/specimen"
)

// goLoc is the loc of a node's functions. A worker's functions of the same names have the name of its language.
const goLoc = "go"

// serve runs a node until the standard input ends, and prints its URL. A node with a peer has no functions, and relays.
func serve(ctx context.Context, out io.Writer, peers []string) error {
	s, err := mpreg.NewServer(mpreg.Config{Peers: peers}, mpreg.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		return err
	}
	if len(peers) == 0 {
		register(s)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		if s.Ready(ctx) == nil {
			_, _ = fmt.Fprintln(out, s.URL())    // the test reports a missing line
			_, _ = io.Copy(io.Discard, os.Stdin) // an error ends the input too
		}
	}()
	return s.Serve(ctx)
}

// register adds the functions that receive and make inputs. The first argument of each is the ID of the input.
func register(s *mpreg.Server) {
	seeValue := func(id string, v mpreg.Value) view { return see(inputs[id], v.DecodeArgument) }
	for name, fn := range map[string]any{
		"see":         seeValue,
		"see_keyword": func(id string, keywords struct{ X mpreg.Value }) view { return seeValue(id, keywords.X) },
		"see_member":  func(id string, object map[string]mpreg.Value) view { return seeValue(id, object["X"]) },
		"see_halves": func(id string, a, b mpreg.Value) view {
			first, second := inputs[id].halves()
			return see(first, a.DecodeArgument).join(see(second, b.DecodeArgument))
		},
		"see_input": func(id string, items iter.Seq2[mpreg.Value, error]) (view, error) {
			for v, err := range items {
				return seeValue(id, v), err
			}
			return nil, errors.New("the input stream is empty")
		},
		"make": func(id string) any { return inputs[id].sent },
		"make_stream": func(id string) iter.Seq2[any, error] {
			return func(yield func(any, error) bool) {
				if yield(inputs[id].sent, nil) {
					yield(inputs[id].sent, nil)
				}
			}
		},
		"subjects": handwrittenSubjects,
		"in_process": func(ctx context.Context, codec string) string {
			return send(ctx, s.Client(), trial{path: "in-process", codec: codec})
		},
	} {
		s.MustRegister(name, fn, goLoc)
	}
	for id, in := range inputs {
		if in.static != nil {
			for route, fn := range in.static.functions {
				_ = s.Register(route+"."+id, fn) // a type that is rejected has no schema, which is an outcome too
			}
		}
	}
	registerTaggedSchemas(s)
}

// registerTaggedSchemas adds a function that takes and returns each type of tagged struct, under the name of its first value.
func registerTaggedSchemas(s *mpreg.Server) {
	registered := make(map[reflect.Type]bool)
	for _, tagged := range specimen.AllTagged() {
		t := reflect.TypeOf(tagged.Value)
		if registered[t] {
			continue
		}
		registered[t] = true
		signature := reflect.FuncOf([]reflect.Type{t}, []reflect.Type{t}, false)
		identity := reflect.MakeFunc(signature, func(args []reflect.Value) []reflect.Value { return args })
		_ = s.Register("call-schema."+tagged.Name, mpreg.Func(identity.Interface(), mpreg.Params("x"))) // as in register
	}
}

// handwrittenSubjects tells an SDK's script which inputs to ask for, and what to call their outcomes.
func handwrittenSubjects() map[string][]string {
	subjects := make(map[string][]string)
	for id, in := range inputs {
		if !in.generated && !in.retyped {
			subjects[id] = in.subjects()
		}
	}
	return subjects
}
