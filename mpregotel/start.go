package mpregotel

import (
	"maps"
	"net/url"
	"strings"
	"sync/atomic"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"
)

// starts caches span start options: the kind, and the attributes that samplers see. Every call
// needs them, even if its span is not recorded.
type starts struct {
	known atomic.Pointer[map[startKey][]trace.SpanStartOption] // copy on write
}

type startKey struct {
	kind          trace.SpanKind
	function, url string
}

// maxStarts limits the cache, because callers control the function names.
const maxStarts = 500

// of returns the options for a step.
func (s *starts) of(key startKey) []trace.SpanStartOption {
	known := s.known.Load()
	if known != nil {
		if options, ok := (*known)[key]; ok {
			return options
		}
	}
	options := []trace.SpanStartOption{trace.WithSpanKind(key.kind), trace.WithAttributes(callee(key)...)}
	if known == nil || len(*known) < maxStarts {
		more := map[startKey][]trace.SpanStartOption{{key.kind, strings.Clone(key.function), strings.Clone(key.url)}: options}
		if known != nil {
			maps.Copy(more, *known)
		}
		s.known.CompareAndSwap(known, &more) // after a race, the next call caches the options
	}
	return options
}

// callee returns the attributes that identify the function and the server.
func callee(key startKey) []attribute.KeyValue {
	list := []attribute.KeyValue{system}
	if key.function != "" {
		list = append(list, keyMethod.String(key.function))
	}
	u, err := url.Parse(key.url)
	if err != nil || u.Host == "" {
		return list
	}
	port := u.Port()
	if port == "" {
		port = map[string]string{"ws": "80", "wss": "443"}[u.Scheme]
	}
	return appendAddress(list, keyServerAddress, u.Hostname(), keyServerPort, port)
}
