package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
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
				RequestBody json.RawMessage
				Responses   map[string]json.RawMessage
			}
		}
	}
	if err := json.Unmarshal(body, &document); err != nil {
		return "", err
	}
	var lines strings.Builder
	for path, operations := range document.Paths {
		route, id, _ := strings.Cut(strings.TrimPrefix(path, "/call/"), ".")
		if !strings.HasSuffix(route, "-schema") {
			continue
		}
		for part, text := range map[string]json.RawMessage{"request": operations.Post.RequestBody, "result": operations.Post.Responses["200"]} {
			words := strings.Join(strings.Fields(string(text)), " ") // the document may be indented
			fmt.Fprintf(&lines, "value=%s route=%s receiver=openapi-%s\t%s\n", id, route, part, words)
		}
	}
	return lines.String(), nil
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
