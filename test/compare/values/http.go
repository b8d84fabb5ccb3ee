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

// fetchAll asks a node for each handwritten input over HTTP, as curl would, and returns a line for each outcome.
func fetchAll(ctx context.Context, nodeURL string) (string, error) {
	var lines strings.Builder
	url := "http" + strings.TrimPrefix(nodeURL, "ws") + "/call/make"
	for id, subjects := range handwrittenSubjects() {
		status, body, err := post(ctx, url, fmt.Sprintf("[%q]", id))
		if err != nil {
			return "", err
		}
		var pair struct{ A, B json.RawMessage }
		texts := [][]byte{body, body}
		switch {
		case status != http.StatusOK:
			failure := fmt.Append(nil, "error: status ", status)
			texts = [][]byte{failure, failure}
		case inputs[id].isPair() && json.Unmarshal(body, &pair) == nil:
			texts = [][]byte{pair.A, pair.B}
		}
		for i, subject := range subjects {
			fmt.Fprintf(&lines, "%s route=result codec=json path=direct receiver=http\t%s\n", subject, texts[i])
		}
	}
	return lines.String(), nil
}

func post(ctx context.Context, url, arguments string) (status int, body []byte, _ error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(arguments)) //nolint:gosec // the test's own node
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
