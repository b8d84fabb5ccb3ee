package codec

import (
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// mismatchError reports a value that cannot be decoded into the destination type.
type mismatchError struct {
	steps  []string // path to the value, innermost first: ".key" or "[3]"
	typ    reflect.Type
	kind   string // the received value, as json.UnmarshalTypeError describes it
	got    string // the received value
	want   string // what the type accepts; "" if nothing
	reason string // if set, returned by Reason instead of got and want
	err    error  // from the type's unmarshal method
}

// inStep adds step to the path of err.
func inStep(err error, step string) error {
	m, ok := err.(*mismatchError) //nolint:errorlint // never wrapped within this package
	if !ok {
		m = &mismatchError{err: err}
	}
	m.steps = append(m.steps, step)
	return m
}

func inElement(err error, index int) error { return inStep(err, "["+strconv.Itoa(index)+"]") }

func inField(err error, key string) error { return inStep(err, "."+key) }

// Place returns the path to the value, such as items[1].name, or "" for the root.
func (m *mismatchError) Place() string {
	const maxShown = 16
	var b strings.Builder
	for n, step := range slices.Backward(m.steps) {
		if len(m.steps)-n > maxShown {
			b.WriteString("…")
			break
		}
		b.WriteString(step)
	}
	return strings.TrimPrefix(b.String(), ".")
}

// Reason describes the mismatch, completing a sentence whose subject is the value.
func (m *mismatchError) Reason() string {
	switch {
	case m.reason != "":
		return m.reason
	case m.err != nil:
		return "is invalid: " + m.err.Error()
	case m.want == "":
		return "is " + m.got + ", but its Go type cannot be decoded"
	}
	return "is " + m.got + ", and must be " + m.want
}

func (m *mismatchError) Error() string {
	path := m.Place()
	switch {
	case m.reason == "" && m.err != nil && path == "":
		return m.err.Error()
	case m.reason == "" && m.err != nil:
		return path + ": " + m.err.Error()
	case path == "":
		path = "the value"
	}
	return path + " " + m.Reason()
}

// Unwrap returns the error of the type's unmarshal method, if any.
func (m *mismatchError) Unwrap() error { return m.err }

// As lets errors.As find a *json.UnmarshalTypeError, which encoding/json would return.
func (m *mismatchError) As(to any) bool {
	wrong, ok := to.(**json.UnmarshalTypeError)
	if !ok || m.kind == "" {
		return false
	}
	*wrong = &json.UnmarshalTypeError{Value: m.kind, Type: m.typ, Field: m.Place()}
	return true
}
