package mpreg_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/hook"
)

// notCounters lists the fields of package admission that keep a value while a node is idle. Every other integer in that
// package must then be zero. So a new counter is checked without a change here, and only a new setting needs an entry.
var notCounters = []string{
	// Settings and identifiers.
	"hardLimit.gauge", "Quota.Key", "Quota.maxResults", "Semaphore.limit", "Semaphore.maxQueued", "Queue.slots",
	"account.key",

	// What is kept for later requests.
	"Controller.pool", "Quota.accountCounts",

	// Statistics and sequence numbers.
	"resultBudget.sizes", "account.forecast", "account.round", "ResultWatch.mean",
	"Queue.service", "Queue.arrivals", "Queue.untilProbe", "callers.untilDecay", "caller.cancelScore",
}

var admissionPackage = reflect.TypeFor[admission.Controller]().PkgPath()

func controllerOf(s *mpreg.Server) *admission.Controller {
	return hook.AdmissionOf(s).(*admission.Controller)
}

// A counterScan finds the counters of package admission wherever a node keeps them: in its controller, the quotas of its
// connections, and the semaphores and queues of its functions.
type counterScan struct {
	visited map[visit]bool
	nonZero []string // such as "Quota.bytes = 70"
}

// A visit identifies a pointer. A struct and its first field have the same address, but different types.
type visit struct {
	typ     reflect.Type
	address uintptr
}

// scanCounters returns the counters of a node that are not zero. It must be called in the node's synctest bubble.
func scanCounters(s *mpreg.Server) []string {
	synctest.Wait() // no goroutine of the node runs now, so the scan needs no locks
	scan := &counterScan{visited: make(map[visit]bool)}
	controller := controllerOf(s)
	controller.Usage() // returns what the caches hold to the controller's counters
	scan.walk(reflect.ValueOf(s), "")
	scan.walk(reflect.ValueOf(controller.GraphQuota()), "") // reflection cannot follow its atomic pointer
	return scan.nonZero
}

// walk visits v and all that it refers to. counter names the field of package admission that v is part of, if any.
func (s *counterScan) walk(v reflect.Value, counter string) {
	switch v.Kind() {
	case reflect.Pointer:
		if key := (visit{v.Type(), v.Pointer()}); !v.IsNil() && !s.visited[key] {
			s.visited[key] = true
			s.walk(v.Elem(), counter)
		}
	case reflect.Interface:
		s.walk(v.Elem(), counter)
	case reflect.Struct:
		s.walkStruct(v, counter)
	case reflect.Slice, reflect.Array:
		if counter != "" || mayHoldCounters(v.Type()) {
			for i := range v.Len() {
				s.walk(v.Index(i), counter)
			}
		}
	case reflect.Map:
		for key, element := range v.Seq2() {
			if key.Kind() == reflect.Pointer { // other keys are identifiers
				s.walk(key, "")
			}
			s.walk(element, counter)
		}
	default:
		isInteger := v.CanInt() || v.CanUint()
		if counter != "" && isInteger && !v.IsZero() {
			s.nonZero = append(s.nonZero, fmt.Sprintf("%s = %v", counter, v))
		}
	}
}

func (s *counterScan) walkStruct(v reflect.Value, counter string) {
	t := v.Type()
	switch path := t.PkgPath(); {
	case path == admissionPackage:
		for i := range t.NumField() {
			field := t.Field(i).Name
			if name := t.Name() + "." + field; field != "_" && !slices.Contains(notCounters, name) {
				s.walk(v.Field(i), name)
			}
		}
	case path == "sync/atomic" || path == "container/list":
		for i := 0; counter != "" && i < v.NumField(); i++ { // the value of an atomic, or the length of a list
			s.walk(v.Field(i), counter)
		}
	case mayHoldCounters(t):
		for i := range t.NumField() {
			s.walk(v.Field(i), "")
		}
	}
}

// mayHoldCounters reports whether t may lead to a counter of the same node. Types from outside the library do not: a
// logger or a connection would lead to the test, and to other nodes.
func mayHoldCounters(t reflect.Type) bool {
	const library = "github.com/mpreg/mpreg"
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return mayHoldCounters(t.Elem())
	case reflect.Struct:
		path := t.PkgPath()
		return path == "" || path == library || strings.HasPrefix(path, library+"/internal/")
	}
	return t.Kind() == reflect.Interface || t.Kind() == reflect.Map
}
