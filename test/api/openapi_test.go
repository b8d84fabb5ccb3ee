package mpreg_test

import (
	"encoding/json"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// invoice is a parameter with most of what a description can say.
type invoice struct {
	Number int            `json:"number" validate:"required,gte=1"`
	Due    time.Time      `json:"due"`
	Lines  []string       `json:"lines"`
	Shares [2]float64     `json:"shares"`
	Labels map[string]int `json:"labels,omitempty"`
	Note   *string        `json:"note"`
}

// TestOpenAPI: whatever the description of the functions allows is a call that succeeds, and the
// results are as it says. It describes functions of other nodes, too.
func TestOpenAPI(t *testing.T) {
	far := nodetest.NewServer(t, mpreg.Config{})
	offerForWeb(t, far)
	for name, fn := range map[string]any{
		"bill":      func(i invoice) invoice { return i },
		"total/all": func(first int8, more ...int32) (n int64) { return int64(first) + int64(len(more)) },
		"nothing":   func() {},
		"pause":     func(d time.Duration) time.Duration { return d },
	} {
		testkit.Must(t, far.Register(name, fn))
	}
	nodetest.Run(t, far)
	s := nodetest.Serve(t, mpreg.Config{Peers: []string{far.URL()}})
	nodetest.Acquainted(t, s, far)

	var document struct {
		Paths map[string]struct {
			Post struct {
				RequestBody struct {
					Content map[string]struct{ Schema *jsonschema.Schema }
				}
				Responses map[string]struct {
					Content map[string]struct{ Schema *jsonschema.Schema }
				}
			}
		}
	}
	text, defs := withDefs(t, fetchText(t, s, "GET", "/openapi.json", "", ""))
	testkit.Must(t, json.Unmarshal(text, &document))
	const seed = 7
	random := rand.New(rand.NewPCG(seed, seed))
	for path, item := range document.Paths {
		if path == "/run" || path == "/call/broke" || path == "/call/where" { // one takes names of functions, one always fails, one needs a loc
			continue
		}
		schema := item.Post.Responses["200"].Content["application/json"].Schema
		schema.Defs = defs
		result, err := schema.Resolve(nil)
		testkit.Must(t, err)
		for range 50 {
			body, err := json.Marshal(sample(random, defs, item.Post.RequestBody.Content["application/json"].Schema))
			testkit.Must(t, err)
			got := posted(t, s.URL(), path, string(body))
			var value any
			testkit.Must(t, json.Unmarshal([]byte(got.Body), &value))
			if got.Status != http.StatusOK {
				t.Fatalf("POST %s %s: %+v", path, body, got)
			}
			if err := result.Validate(value); err != nil {
				t.Fatalf("POST %s %s: the result %s is not as described: %v", path, body, got.Body, err)
			}
		}
	}
	if n := len(document.Paths); n != 13 {
		t.Errorf("%d paths are described", n)
	}
}

// withDefs returns an OpenAPI document whose schemas refer to its components as "$defs", and those components.
func withDefs(t *testing.T, document string) ([]byte, map[string]*jsonschema.Schema) {
	t.Helper()
	text := []byte(strings.ReplaceAll(document, "#/components/schemas/", "#/$defs/"))
	var parts struct {
		Components struct{ Schemas map[string]*jsonschema.Schema }
	}
	testkit.Must(t, json.Unmarshal(text, &parts))
	return text, parts.Components.Schemas
}

// sample returns a value that fits a schema.
func sample(r *rand.Rand, defs map[string]*jsonschema.Schema, s *jsonschema.Schema) any {
	if s.Ref != "" {
		s = defs[strings.TrimPrefix(s.Ref, "#/$defs/")]
	}
	if len(s.AnyOf) > 0 {
		return sample(r, defs, s.AnyOf[r.IntN(len(s.AnyOf))])
	}
	kinds := s.Types
	if s.Type != "" {
		kinds = []string{s.Type}
	}
	if len(kinds) == 0 {
		return []any{nil, true, 7, "text", []int{1}}[r.IntN(5)]
	}
	switch kinds[r.IntN(len(kinds))] {
	case "boolean":
		return r.IntN(2) == 0
	case "integer", "number":
		least := 0.0
		if s.Minimum != nil {
			least = max(*s.Minimum, 0) // an int of 32 bits has a minimum, and a schema says nothing of validate tags
		}
		return least + float64(r.IntN(4)) + 1
	case "string":
		switch {
		case s.Format == "date-time":
			return time.Unix(int64(r.Uint32()), 0).UTC()
		case s.ContentEncoding == "base64":
			return make([]byte, r.IntN(9))
		case s.Pattern != "":
			return "1m30s"
		}
		return strings.Repeat("é", r.IntN(5))
	case "array":
		return sampleList(r, defs, s)
	case "object":
		object := map[string]any{}
		for key, property := range s.Properties {
			if slices.Contains(s.Required, key) || r.IntN(4) > 0 {
				object[key] = sample(r, defs, property)
			}
		}
		if len(s.Properties) == 0 && s.AdditionalProperties != nil {
			object["key"] = sample(r, defs, s.AdditionalProperties)
		}
		return object
	}
	return nil
}

func sampleList(r *rand.Rand, defs map[string]*jsonschema.Schema, s *jsonschema.Schema) []any {
	least, most := 0, len(s.PrefixItems)
	if s.MinItems != nil {
		least = *s.MinItems
	}
	if s.Items != nil {
		most = least + 3
	}
	if s.MaxItems != nil {
		most = *s.MaxItems
	}
	list := make([]any, least+r.IntN(most-least+1))
	for i := range list {
		if i < len(s.PrefixItems) {
			list[i] = sample(r, defs, s.PrefixItems[i])
		} else {
			list[i] = sample(r, defs, s.Items)
		}
	}
	return list
}
