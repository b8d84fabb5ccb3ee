package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
)

// fetchAll asks a node for each handwritten or tagged input over HTTP, as curl would, and returns a line for each outcome.
func fetchAll(ctx context.Context, nodeURL string) (string, error) {
	var lines strings.Builder
	url := httpURL(nodeURL) + "/call/make"
	for id, in := range inputs {
		if in.generated && !in.tagged {
			continue
		}
		status, body, err := fetch(ctx, http.MethodPost, url, fmt.Sprintf("[%q]", id))
		if err != nil {
			return "", err
		}
		var pair struct{ A, B json.RawMessage }
		texts := [][]byte{body, body}
		switch {
		case status != http.StatusOK:
			failure := fmt.Append(nil, "error: status ", status)
			texts = [][]byte{failure, failure}
		case in.isPair() && json.Unmarshal(body, &pair) == nil:
			texts = [][]byte{pair.A, pair.B}
		}
		for i, subject := range in.subjects() {
			fmt.Fprintf(&lines, "%s route=result codec=json path=direct receiver=http\t%s\n", subject, abbreviate(string(texts[i])))
		}
	}
	return lines.String(), nil
}

// fetchSchemas returns what OpenAPI says about the request and the result of each function of a [staticType], a line for each.
func fetchSchemas(ctx context.Context, nodeURL string) (string, error) {
	_, body, err := fetch(ctx, http.MethodGet, httpURL(nodeURL)+"/openapi.json", "")
	if err != nil {
		return "", err
	}
	var document struct {
		Paths map[string]struct {
			Post struct {
				RequestBody any
				Responses   map[string]any
			}
		}
		Components struct{ Schemas map[string]map[string]any }
	}
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.UseNumber()
	if err := decoder.Decode(&document); err != nil {
		return "", err
	}
	var lines strings.Builder
	for url, operations := range document.Paths {
		route, id, _ := strings.Cut(strings.TrimPrefix(url, "/call/"), ".")
		if !strings.HasSuffix(route, "-schema") {
			continue
		}
		for part, tree := range map[string]any{"request": operations.Post.RequestBody, "result": operations.Post.Responses["200"]} {
			text, _ := json.Marshal(inlined(tree, document.Components.Schemas, nil)) // it was decoded from JSON
			fmt.Fprintf(&lines, "value=%s route=%s receiver=openapi-%s\t%s\n", id, route, part, text)
		}
	}
	return lines.String(), nil
}

// inlined returns a part of a document with each named type in its place, so that documents with and without names can be
// compared. A type within itself allows any value.
func inlined(node any, schemas map[string]map[string]any, within []string) any {
	if list, ok := node.([]any); ok {
		out := make([]any, len(list))
		for i, item := range list {
			out[i] = inlined(item, schemas, within)
		}
		return out
	}
	in, ok := node.(map[string]any)
	if !ok {
		return node
	}
	out := maps.Clone(in)
	ref, _ := in["$ref"].(string)
	if either, _ := in["anyOf"].([]any); len(either) == 2 && fmt.Sprint(either[1]) == "map[type:null]" {
		first, _ := either[0].(map[string]any)
		if ref, _ = first["$ref"].(string); ref != "" {
			delete(out, "anyOf")
			out["type"] = []any{"null", "object"}
		}
	}
	if slices.Contains(within, ref) {
		return map[string]any{}
	}
	if ref != "" {
		place := out
		out, within = maps.Clone(schemas[path.Base(ref)]), append(slices.Clip(within), ref)
		maps.Copy(out, place)
		delete(out, "$ref")
	}
	if closed, ok := out["unevaluatedProperties"]; ok {
		out["additionalProperties"] = closed
		delete(out, "unevaluatedProperties")
	}
	delete(out, "x-python-type")
	for key, value := range out {
		out[key] = inlined(value, schemas, within)
	}
	return out
}

func httpURL(nodeURL string) string { return "http" + strings.TrimPrefix(nodeURL, "ws") }

func fetch(ctx context.Context, method, url, arguments string) (status int, body []byte, _ error) {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(arguments)) //nolint:gosec // the test's own node
	if err != nil {
		return 0, nil, err
	}
	response, err := http.DefaultClient.Do(request) //nolint:gosec // as above
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(response.Body)
	return response.StatusCode, bytes.TrimSpace(body), err
}
