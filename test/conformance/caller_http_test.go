package conformance_test

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
)

// An httpCaller uses POST /call where that can express the request, and POST /run otherwise.
type httpCaller struct {
	client *http.Client
	url    string
	token  string
}

func connectHTTP(t *testing.T, e endpoint) sendFunc {
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: e.tls}}
	t.Cleanup(client.CloseIdleConnections)
	return httpCaller{client, "http" + strings.TrimPrefix(e.urls[0], "ws"), e.token}.send
}

func (h httpCaller) send(ctx context.Context, r request) response {
	cmd, plain := r.plainCall()
	route, body := "/call/"+cmd.Fun, any(cmd.Args)
	switch {
	case !plain, cmd.Args != nil && cmd.Kwargs != nil:
		route, body = "/run", r.graph()
	case cmd.Kwargs != nil:
		body = cmd.Kwargs
	}
	resp, err := h.post(ctx, route, body, r)
	if err != nil {
		return disconnected(ctx, err)
	}
	defer resp.Body.Close()
	if r.onItem != nil && resp.StatusCode == http.StatusOK {
		return readItems(ctx, resp.Body, r)
	}
	output, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return disconnected(ctx, err)
	case resp.StatusCode != http.StatusOK:
		return parseError(output)
	case route == "/run":
		return parseResults(output)
	}
	return resultOf(cmd, output)
}

func (h httpCaller) post(ctx context.Context, route string, body any, r request) (*http.Response, error) {
	if r.timeout > 0 {
		route += "?timeout=" + r.timeout.String()
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, h.url+route, bytes.NewReader(encode(body)))
	if err != nil {
		return nil, err
	}
	if h.token != "" {
		req.Header.Set("Authorization", "Bearer "+h.token)
	}
	if r.onItem != nil {
		req.Header.Set("Accept", "application/x-ndjson")
	}
	return h.client.Do(req)
}

// readItems reads a stream with one item per line. If it fails, its last line is the error.
func readItems(ctx context.Context, body io.Reader, r request) response {
	lines := bufio.NewReader(body)
	for {
		line, err := lines.ReadBytes('\n')
		switch {
		case err == io.EOF:
			return response{}
		case err != nil:
			return disconnected(ctx, err)
		case bytes.HasPrefix(line, []byte(`{"error":`)):
			return parseError(line)
		}
		r.onItem(line)
	}
}
