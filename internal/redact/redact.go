// Package redact keeps header values, tokens and claims out of printed and logged values.
//
// Formatting methods are not enough for that. Package fmt calls none for a value in an unexported field, and if a
// verb does not suit a pointer, as %s does not, it prints the raw fields of what the pointer refers to. An
// unexported secret therefore belongs where fmt never looks: in a [Hidden], a closure or a *string.
package redact

import (
	"fmt"
	"net/http"
	"reflect"
	"strings"
)

// Mask replaces a secret.
const Mask = "…"

// Format implements [fmt.Formatter] by printing substitute with the same verb and flags.
func Format(f fmt.State, verb rune, substitute any) {
	_, _ = fmt.Fprintf(f, fmt.FormatString(f, verb), substitute)
}

// Text masks a secret. An empty one stays empty, because its absence is often the fault being looked for.
func Text(secret string) string {
	if secret == "" {
		return ""
	}
	return Mask
}

// Values returns a copy of m with its values masked.
func Values(m map[string]string) map[string]string {
	if m == nil {
		return nil
	}
	masked := make(map[string]string, len(m))
	for name := range m {
		masked[name] = Mask
	}
	return masked
}

// Header is like [Values] for HTTP headers.
func Header(h *http.Header) *http.Header {
	if h == nil {
		return nil
	}
	masked := make(http.Header, len(*h))
	for name := range *h {
		masked[name] = []string{Mask}
	}
	return &masked
}

// Query masks the query of a URL, which may hold a gateway's secret key. A valid node URL has no user
// information.
func Query(text string) string {
	base, query, found := strings.Cut(text, "?")
	if !found {
		return text
	}
	return base + "?" + Text(query)
}

// Hidden holds a map in an unexported field, where fmt prints only its address. Unlike a closure, it needs no
// allocation. The zero value holds a nil map.
type Hidden struct{ value reflect.Value }

// Hide returns a Hidden that holds m.
func Hide(m map[string]string) Hidden { return Hidden{reflect.ValueOf(m)} }

// Map returns the map that was passed to [Hide].
func (h Hidden) Map() map[string]string {
	if !h.value.IsValid() {
		return nil
	}
	m, _ := reflect.TypeAssert[map[string]string](h.value)
	return m
}
