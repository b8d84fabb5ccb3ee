package conformance_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// An httpCaller uses POST /call where that can express the request, and POST /run otherwise.
type httpCaller struct {
	client *http.Client
	url    string
	token  string
}

func connectHTTP(t *testing.T, e endpoint) sendFunc { return newHTTPCaller(t, e).send }

func newHTTPCaller(t *testing.T, e endpoint) httpCaller {
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: e.tls, ExpectContinueTimeout: testkit.Patience}}
	t.Cleanup(client.CloseIdleConnections)
	return httpCaller{client, "http" + strings.TrimPrefix(e.urls[0], "ws"), e.token}
}

func (h httpCaller) send(ctx context.Context, r request) response {
	cmd, plain := r.plainCall()
	route, body := "/call/"+cmd.Fun, any(append([]json.RawMessage{}, cmd.Args...)) // null would be an argument
	switch {
	case !plain && !r.plainFanOut(), cmd.Args != nil && cmd.Kwargs != nil:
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
	case r.plainFanOut():
		return resultOf(cmd, output)
	case r.mayBePartial():
		return checkLeftOutHeader(parseEnvelope(output), resp.Header.Get("Mpreg-Left-Out"))
	case route == "/run":
		return parseResults(output)
	}
	return resultOf(cmd, output)
}

// checkLeftOutHeader returns r if the header agrees with it.
func checkLeftOutHeader(r response, header string) response {
	commands := map[string][]string{}
	for _, out := range r.LeftOut {
		commands[out.Name] = slices.DeleteFunc(append(commands[out.Name], out.Loc), func(loc string) bool { return loc == "" })
	}
	var got struct {
		Count    int
		Commands map[string][]string
	}
	if len(r.LeftOut) == 0 && header == "" ||
		json.Unmarshal([]byte(header), &got) == nil && got.Count == len(r.LeftOut) && maps.EqualFunc(got.Commands, commands, slices.Equal) {
		return r
	}
	return malformed([]byte("Mpreg-Left-Out: " + header))
}

func (h httpCaller) post(ctx context.Context, route string, body any, r request) (*http.Response, error) {
	query := url.Values{}
	if r.timeout > 0 {
		query.Set("timeout", r.timeout.String())
	}
	if r.key != "" {
		query.Set("key", r.key)
	}
	if r.plainFanOut() {
		query["each"] = r.commands[0].AtEach
		query.Set("require_shards", strconv.Itoa(r.commands[0].RequireShards))
	} else if r.mayBePartial() {
		query.Set("envelope", "true")
	}
	for name, value := range r.headers {
		query.Add("header", name+":"+value)
	}
	content := io.Reader(bytes.NewReader(encode(body)))
	if r.input != nil {
		content = newInputBody(ctx, r.input)
		for _, arg := range r.commands[0].Args {
			query.Add("arg", string(arg))
		}
	}
	if len(query) > 0 {
		route += "?" + query.Encode()
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, h.url+route, content)
	if err != nil {
		return nil, err
	}
	if r.input != nil {
		req.Header.Set("Content-Type", "application/x-ndjson")
		req.Header.Set("Expect", "100-continue")
	}
	if r.onItem != nil {
		req.Header.Set("Accept", "application/x-ndjson")
	}
	return h.do(req)
}

// do sends req with the caller's token.
func (h httpCaller) do(req *http.Request) (*http.Response, error) {
	if h.token != "" {
		req.Header.Set("Authorization", "Bearer "+h.token)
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
