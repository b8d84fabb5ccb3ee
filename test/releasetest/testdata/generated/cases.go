package main

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"reflect"
	"strings"

	"github.com/mpreg/mpreg"
)

// A caller makes the calls of a case. A graph passes a result from the provider at first to that at last, and all else runs at last.
type caller struct {
	context.Context
	client      *mpreg.Client
	first, last []string
}

func (c caller) service() Service { return ServiceClient{mpreg.At(c.last...)} }

type definition interface {
	Add(r *mpreg.Request, args ...any) *mpreg.Command
}

// result sends a graph, and returns the result of a command.
func result[T any](c caller, r *mpreg.Request, cmd *mpreg.Command) (v T, err error) {
	cmd.At(c.last...)
	response, err := c.client.Do(c, r)
	if err != nil {
		return v, err
	}
	return mpreg.Get[T](response, cmd)
}

// send sends a graph that ends in a command without a result.
func (c caller) send(r *mpreg.Request, cmd *mpreg.Command) error {
	cmd.At(c.last...)
	_, err := c.client.Do(c, r)
	return err
}

// A wrongValue is what a call has returned without an error.
type wrongValue string

func (w wrongValue) Error() string { return string(w) }

func check[T any](want T) func(T, error) error {
	return func(got T, err error) error {
		if err == nil && !reflect.DeepEqual(got, want) {
			return wrongValue(describe(got))
		}
		return err
	}
}

// describe has no addresses, so that two runs can be compared.
func describe(v any) string {
	text, _ := json.Marshal(v)
	return string(text)
}

// A kind has the methods for one type.
type kind[T any] struct {
	sample                   T
	getName                  string
	getDef, putDef, mergeDef definition

	get   func(Service, context.Context) (T, error)
	put   func(Service, context.Context, T) error
	watch func(Service, context.Context) iter.Seq2[T, error]
	feed  func(Service, context.Context, iter.Seq2[T, error]) error
}

func (k kind[T]) addCases(name string) {
	isSample := check(k.sample)
	cases["result of "+name] = func(c caller) error { return isSample(k.get(c.service(), c)) }
	cases["argument of "+name] = func(c caller) error { return k.put(c.service(), c, k.sample) }
	cases["input stream of "+name] = func(c caller) error { return k.feed(c.service(), c, once(k.sample)) }
	cases["stream of "+name] = func(c caller) error {
		for item, err := range k.watch(c.service(), c) {
			return isSample(item, err)
		}
		return wrongValue("no item")
	}
	cases["call by name of "+name] = func(c caller) error {
		return isSample(mpreg.Call[T](c, c.client.With(mpreg.At(c.last...)), k.getName))
	}
	cases["graph with a result of "+name] = func(c caller) error {
		r := mpreg.NewRequest()
		return isSample(result[T](c, r, k.getDef.Add(r)))
	}
	cases["graph with a literal of "+name] = func(c caller) error {
		r := mpreg.NewRequest()
		return c.send(r, k.putDef.Add(r, k.sample))
	}
	cases["graph with a reference of "+name] = func(c caller) error {
		r := mpreg.NewRequest()
		return c.send(r, k.putDef.Add(r, k.getDef.Add(r).At(c.first...)))
	}
	cases["graph with a merge of "+name] = func(c caller) error {
		r := mpreg.NewRequest()
		return c.send(r, k.mergeDef.Add(r, k.getDef.Add(r).At(c.first...).AtEach("build-*").RequireShards(1)))
	}
	if !hasOutputs {
		return
	}
	if name == "Any" || name == "Map" { // these get the whole output
		for _, form := range []string{"call by name", "graph with a result", "graph with a reference", "graph with a merge"} {
			delete(cases, form+" of "+name)
		}
	}
	cases["graph with the field result of "+name] = func(c caller) error {
		r := mpreg.NewRequest()
		return c.send(r, k.putDef.Add(r, k.getDef.Add(r).At(c.first...).Field("result")))
	}
}

// hasOutputs is true for the code that the previous release generates with -exact.
var hasOutputs = strings.Contains(fmt.Sprintf("%T", ServiceGetInt), "Output")

var cases = map[string]func(caller) error{
	"variadic values":           func(c caller) error { return check(2)(c.service().Count(c, "a", "b")) },
	"variadic lists":            func(c caller) error { return check("a|b")(c.service().Join(c, []byte("a"), []byte("b"))) },
	"variadic without a result": func(c caller) error { return c.service().Report(c, "a", "b") },
	"graph with variadic values": func(c caller) error {
		r, args := mpreg.NewRequest(), []any{"a", "b"}
		if hasOutputs {
			args = []any{args}
		}
		return check(2)(result[int](c, r, ServiceCount.Add(r, args...)))
	},
	"changed argument": func(c caller) error {
		item := Flat{Name: "a"}
		err := c.service().Number(c, &item)
		return check(sampleFlat)(item, err)
	},
	"graph with a changed argument": func(c caller) error {
		r := mpreg.NewRequest()
		numbered := ServiceNumber.Add(r, &Flat{Name: "a"}).At(c.first...)
		if hasOutputs {
			return c.send(r, ServicePutFlat.Add(r, numbered.Field("arg1")))
		}
		return c.send(r, ServicePutFlat.Add(r, numbered))
	},
}

// addSplitCases adds the cases of a method with several results, whose first has the name that an output gives it.
func addSplitCases(split func(Service, context.Context, int) (int, int, error), def definition) {
	cases["several results"] = func(c caller) error {
		net, total, err := split(c.service(), c, 100)
		return check([]int{100, 119})([]int{net, total}, err)
	}
	cases["graph with several results"] = func(c caller) error {
		r := mpreg.NewRequest()
		got, err := result[struct{ Result, Result2, Total int }](c, r, def.Add(r, 100))
		if hasOutputs {
			got.Total = got.Result2
		}
		return check([]int{100, 119})([]int{got.Result, got.Total}, err)
	}
}
