package mpreg_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

const (
	typeOctets = "application/octet-stream"
	typeNDJSON = "application/x-ndjson"
	typeForm   = "application/x-www-form-urlencoded"

	inputMessageLimit = 1 << 20
	inputIdleTimeout  = 10 * time.Second
)

// httpInput is an HTTP caller of the functions of node 0 of a cluster.
type httpInput struct {
	t       *testing.T
	cluster *mpregtest.Cluster
	client  *http.Client
	url     string
	http2   bool
}

// onHTTPInputPaths runs test directly and through a relay, over HTTP/1.1 and HTTP/2.
func onHTTPInputPaths(t *testing.T, test func(t *testing.T, h *httpInput)) {
	t.Helper()
	for entry, path := range []string{"direct", "relayed"} {
		for _, protocol := range []string{"HTTP1", "HTTP2"} {
			t.Run(path+"/"+protocol, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { test(t, newHTTPInput(t, entry, protocol == "HTTP2")) })
			})
		}
	}
}

func newHTTPInput(t *testing.T, entry int, http2 bool) *httpInput {
	t.Helper()
	cluster := mpregtest.NewCluster(t, 2, mpregtest.Config(func(_ int, cfg *mpreg.Config) {
		cfg.MaxMessageBytes, cfg.MaxInFlightBytes, cfg.HandshakeTimeout = inputMessageLimit, inputMessageLimit, inputIdleTimeout
	}))
	node := cluster.Node(entry)
	transport := &http.Transport{DialContext: cluster.Dial, ExpectContinueTimeout: time.Hour}
	if http2 { // only an application's server speaks it
		network := testkit.NewNetwork("app")
		transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) { return network.Dial(ctx, "", "app:1") }
		transport.Protocols = new(http.Protocols)
		transport.Protocols.SetUnencryptedHTTP2(true)
		server := &http.Server{Handler: node.Server().HTTP(), Protocols: transport.Protocols, ReadTimeout: inputIdleTimeout}
		go func() { _ = server.Serve(network["app"]) }()
		t.Cleanup(func() { _ = server.Close() })
	}
	t.Cleanup(func() {
		transport.CloseIdleConnections()
		testkit.Pass(time.Second) // a server lingers after an unread body
	})
	return &httpInput{t, cluster, &http.Client{Transport: transport}, "http" + strings.TrimPrefix(node.URL(), "ws"), http2}
}

func (h *httpInput) register(name string, fn any, locs ...string) {
	h.t.Helper()
	testkit.Must(h.t, h.cluster.Node(0).Server().Register(name, fn, locs...))
	h.cluster.WaitConverged()
}

// open sends a request such as "PUT f?arg=1" or "POST /run". headers are names and values in turn.
func (h *httpInput) open(call, mediaType string, body io.Reader, headers ...string) (*http.Response, error) {
	method, path, _ := strings.Cut(call, " ")
	if !strings.HasPrefix(path, "/") {
		path = "/call/" + path
	}
	request, err := http.NewRequestWithContext(h.t.Context(), method, h.url+path, body)
	if err != nil {
		return nil, err
	}
	if mediaType != "" {
		request.Header.Set("Content-Type", mediaType)
	}
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	return h.client.Do(request)
}

// expect is like open, and checks the status and a part of the response.
func (h *httpInput) expect(status int, part, call, mediaType string, body io.Reader, headers ...string) {
	h.t.Helper()
	response, err := h.open(call, mediaType, body, headers...)
	testkit.Must(h.t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != status || !strings.Contains(string(text), part) {
		h.t.Errorf("%s as %q: got %d %.300s, %v; want %d with %s", call, mediaType, response.StatusCode, text, err, status, part)
	}
}

func readText(body io.Reader) (string, error) {
	text, err := io.ReadAll(body)
	return string(text), err
}

func TestHTTPInputContentEncoding(t *testing.T) {
	onHTTPInputPaths(t, func(t *testing.T, h *httpInput) {
		h.register("text", readText)
		for _, coding := range []string{"gzip, gzip", "identity, br"} {
			body := strings.NewReader("abc")
			h.expect(415, `"executed":"no"`, "PUT text", "", body, "Content-Encoding", coding, "Expect", "100-continue")
			if body.Len() == 0 && !h.http2 {
				t.Errorf("%s: the body was read", coding)
			}
		}
		h.expect(200, `"abc"`, "PUT text", "", strings.NewReader("abc"), "Content-Encoding", "Identity")
	})
}

func TestHTTPInputRequests(t *testing.T) {
	onHTTPInputPaths(t, func(_ *testing.T, h *httpInput) {
		h.register("sum", sumInput)
		h.register("text", readText)
		h.register("wrap", func(before string, body io.Reader, after int) (string, error) {
			text, err := readText(body)
			return fmt.Sprint(before, "|", text, "|", after), err
		})
		h.register("chunks", func(in iter.Seq2[[]byte, error]) (text string, err error) {
			for chunk, e := range in {
				text, err = text+string(chunk), e
			}
			return text, err
		})
		h.register("mixed", func(data []byte) int { return len(data) }, "old")
		h.register("mixed", readText, "new")
		for _, row := range []struct {
			call, mediaType, body string
			status                int
			want                  string
		}{
			{"POST sum", typeNDJSON, "1\n\n 20 \r\n300", 200, "321"},
			{"POST sum", typeNDJSON + "; charset=utf-8", "", 200, "0"},
			{"POST sum", typeNDJSON, strings.Repeat(" ", inputMessageLimit-1) + "7\r\n1\n", 200, "8"},
			{"PUT sum", "", "1\n2\n", 200, "3"},
			{"POST sum", typeForm, "[[1, 2]]", 200, "3"},
			{"POST sum", "", "1\n2\n", 400, "use PUT"},
			{"POST sum", typeNDJSON, "1\n\n{\n", 400, "line 3 of"},
			{"POST sum", typeNDJSON, "1\n2 3\n", 400, `"executed":"yes"`},
			{"POST sum", typeNDJSON, "1\n\"two\"\n", 400, "invalid item 1"},
			{"POST sum", typeNDJSON, "1\n" + strings.Repeat("1", inputMessageLimit+1), 413, "line 2 of"},
			{"POST text", typeOctets, "hi", 200, `"hi"`},
			{"POST text", typeNDJSON, "1\n2\n", 200, `"1\n2\n"`},
			{"POST text", "", "[1]", 200, `"[1]"`},
			{"POST text", typeForm, "[1]", 200, `"[1]"`},
			{"POST text", "application/json", `["aGk="]`, 200, `"hi"`},
			{"PUT text", "application/json", "[1]", 200, `"[1]"`},
			{"PUT text?node=node-0", "", "", 200, `""`},
			{"PUT chunks", "", "hi", 200, `"hi"`},
			{"POST chunks", typeNDJSON, `"aGk="`, 200, `"hi"`},
			{"POST wrap?arg=a+b&arg=7", typeForm, "hi", 200, `"a b|hi|7"`},
			{"PUT wrap?arg=%2212%22&arg=7", "", "hi", 200, `"12|hi|7"`},
			{"POST wrap", typeForm, `["a", "aGk=", 7]`, 200, `"a|hi|7"`},
			{"PUT wrap?arg=a", "", "hi", 400, "query parameter arg"},
			{"PUT wrap?arg=%ff&arg=7", "", "hi", 400, "arg number 1"},
			{"PUT wrap?arg=a;b&arg=c&arg=7", "", "hi", 400, "malformed query"},
			{"POST mixed?at=new", typeOctets, "hi", 200, `"hi"`},

			// For other functions the body holds the arguments.
			{"POST mixed?at=old", typeOctets, "hi", 200, "2"},
			{"POST echo", typeOctets, "hi", 200, `"aGk="`},
			{"POST echo", typeNDJSON, "[5]\n", 200, "5"},
			{"PUT echo", "", "[5]", 405, "use POST"},
		} {
			h.expect(row.status, row.want, row.call, row.mediaType, strings.NewReader(row.body))
		}
	})
}

func TestHTTPInputExceedsMessageLimit(t *testing.T) {
	data := make([]byte, 3*inputMessageLimit+17)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	onHTTPInputPaths(t, func(_ *testing.T, h *httpInput) {
		h.register("hash", func(body io.Reader) (string, error) {
			hash := sha256.New()
			_, err := io.Copy(hash, body)
			return fmt.Sprintf("%x", hash.Sum(nil)), err
		})
		h.register("sum", sumInput)
		want := fmt.Sprintf("%x", sha256.Sum256(data))
		h.expect(200, want, "PUT hash", "", bytes.NewReader(data), "Expect", "100-continue")
		h.expect(200, want, "POST hash", typeOctets, iotest.HalfReader(bytes.NewReader(data))) // of unknown length
		h.expect(200, "3000", "POST sum", typeNDJSON, strings.NewReader(strings.Repeat(strings.Repeat(" ", 1000)+"1\n", 3000)))
	})
}

// TestHTTPInputFitsSmallMessages checks that a node cuts a body into items that it can relay.
func TestHTTPInputFitsSmallMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := mpregtest.NewCluster(t, 2, mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.MaxMessageBytes = 16 << 10 }))
		transport := &http.Transport{DialContext: cluster.Dial}
		defer transport.CloseIdleConnections()
		h := &httpInput{t: t, cluster: cluster, client: &http.Client{Transport: transport}, url: "http://node-1"}
		h.register("size", func(body io.Reader) (int64, error) { return io.Copy(io.Discard, body) })
		h.expect(200, "500000", "PUT size", "", bytes.NewReader(make([]byte, 500_000)))
	})
}

// countedBody is an endless body that counts the bytes read from it.
type countedBody struct{ atomic.Int64 }

func (b *countedBody) Read(p []byte) (int, error) {
	b.Add(int64(len(p)))
	return len(p), nil
}

func TestHTTPInputIsReadOnDemand(t *testing.T) {
	onHTTPInputPaths(t, func(t *testing.T, h *httpInput) {
		h.register("first", func(body io.Reader, n int) (int, error) { return io.ReadFull(body, make([]byte, n)) })
		for call, status := range map[string]int{
			"PUT first?arg=0": 200, "PUT first?arg=x": 400, "PUT first?arg=1&timeout=x": 400, "PUT missing": 503, "POST missing": 503,
		} {
			var body countedBody
			h.expect(status, "", call, typeOctets, &body, "Expect", "100-continue")
			if n := body.Load(); n > 0 {
				t.Errorf("%s: %d bytes were sent", call, n)
			}
		}
		// The function returns while the caller is sending, and then while it is not.
		h.expect(200, "5", "PUT first?arg=5", "", new(countedBody))
		body, w := io.Pipe()
		defer w.Close()
		go func() { _, _ = io.WriteString(w, "hello") }()
		h.expect(200, "5", "PUT first?arg=5", "", body)
	})
}

// TestHTTPInputDuplex has a function that speaks first, and that thinks for longer than any timeout.
func TestHTTPInputDuplex(t *testing.T) {
	onHTTPInputPaths(t, func(t *testing.T, h *httpInput) {
		h.register("chat", func(in iter.Seq2[int, error]) iter.Seq2[int, error] {
			return func(yield func(int, error) bool) {
				yield(0, nil)
				for n, err := range in {
					testkit.Pass(3 * inputIdleTimeout)
					if !yield(n+1, err) {
						return
					}
				}
				testkit.Pass(3 * inputIdleTimeout)
			}
		})
		body, w := io.Pipe()
		defer w.Close()
		var headers []string
		if !h.http2 {
			headers = []string{"Expect", "100-continue"}
		}
		response, err := h.open("POST chat", typeNDJSON, body, append(headers, "Accept", typeNDJSON)...)
		testkit.Must(t, err)
		defer response.Body.Close()
		replies, got := bufio.NewScanner(response.Body), ""
		for replies.Scan() {
			testkit.Pass(inputIdleTimeout / 2)
			if got += replies.Text(); len(got) == 4 {
				testkit.Must(t, w.Close())
			} else {
				_, _ = fmt.Fprintln(w, replies.Text())
			}
		}
		if got != "0123" || replies.Err() != nil {
			t.Errorf("got %q, %v; want 0123", got, replies.Err())
		}
	})
}

func TestHTTPInputTimesOutWithoutProgress(t *testing.T) {
	onHTTPInputPaths(t, func(t *testing.T, h *httpInput) {
		h.register("sum", sumInput)
		trickle := func(text string, end bool) io.Reader {
			body, w := io.Pipe()
			t.Cleanup(func() { _ = w.Close() })
			go func() {
				for _, c := range text {
					testkit.Pass(inputIdleTimeout / 2)
					_, _ = io.WriteString(w, string(c))
				}
				if end {
					_ = w.Close()
				}
			}()
			return body
		}
		h.expect(200, "12346", "POST sum", typeNDJSON, trickle("12345\n\n\n\n1", true))
		h.expect(400, "no data for 10s", "POST sum", typeNDJSON, trickle("1\n2", false))
	})
}

func TestHTTPInputTruncated(t *testing.T) {
	onHTTPInputPaths(t, func(t *testing.T, h *httpInput) {
		received, ended := make(chan struct{}, 2), make(chan error, 1)
		h.register("items", func(in iter.Seq2[int, error]) {
			var last error
			for n, err := range in {
				if last = err; err == nil && n != 1 {
					t.Errorf("received the partial line %d", n)
				}
				received <- struct{}{}
			}
			ended <- last
		})
		h.register("bytes", func(body io.Reader) {
			_, _ = body.Read(make([]byte, 1))
			received <- struct{}{}
			_, err := io.ReadAll(body)
			ended <- err
		})
		for _, function := range []string{"bytes", "items"} {
			body, w := io.Pipe()
			go func() {
				_, _ = io.WriteString(w, "1\n23")
				<-received
				w.CloseWithError(errors.New("disk failed"))
			}()
			if response, err := h.open("PUT "+function, "", body); err == nil {
				t.Errorf("%s: status %d", function, response.StatusCode)
				_ = response.Body.Close()
			}
			if err := <-ended; err == nil || errors.Is(err, io.EOF) {
				t.Errorf("%s: the input ended with %v", function, err)
			}
		}
	})
}

// TestHTTPInputChargesLines holds an unfinished line that takes most of the node's memory.
func TestHTTPInputChargesLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHTTPInput(t, 0, false)
		h.register("sum", sumInput)
		padding := strings.Repeat(" ", inputMessageLimit*3/4)
		body, w := io.Pipe()
		held := testkit.Later(func() (*http.Response, error) { return h.open("PUT sum", "", body) }) //nolint:bodyclose // closed below
		_, _ = io.WriteString(w, padding)
		synctest.Wait()
		h.expect(429, "in_flight_bytes", "PUT sum", "", strings.NewReader(padding+"5"))
		testkit.Must(t, w.Close())
		outcome := <-held
		testkit.Must(t, outcome.Err)
		testkit.Must(t, outcome.Value.Body.Close())
		h.expect(200, "5", "POST echo", "", strings.NewReader(padding+"5"))
	})
}

func TestOpenAPIDescribesInput(t *testing.T) {
	s := nodetest.NewServer(t, mpreg.Config{})
	testkit.Must(t, s.Register("store", func(string, io.Reader) {}))
	testkit.Must(t, s.Register("flags", func(iter.Seq2[bool, error]) {}))
	testkit.Must(t, s.Register("plain", func([]byte) {}))
	nodetest.Run(t, s)
	testkit.RegisterWorker(t, s.URL(), `{"fun":"worker-bytes","input":{"position":0,"bytes":true}},{"fun":"worker-plain"},`+
		`{"fun":"worker-flags","input":{"position":0},"schema":{"params":[{"type":"array","items":{"type":"boolean"}}]}}`)
	var document struct {
		Paths map[string]struct {
			Put struct {
				Parameters  []json.RawMessage
				RequestBody struct{ Content json.RawMessage }
			}
		}
	}
	testkit.Must(t, json.NewDecoder(get(t, s.HTTP(), "/openapi.json").Body).Decode(&document))
	for name, want := range map[string]string{
		"store": `{"application/octet-stream":{"schema":{"format":"binary","type":"string"}}}`,
		"flags": `{"application/x-ndjson":{"schema":{"type":"boolean"}}}`,
		"plain": "",

		"worker-bytes": `{"application/octet-stream":{"schema":{"format":"binary","type":"string"}}}`,
		"worker-flags": `{"application/x-ndjson":{"schema":{"type":"boolean"}}}`,
		"worker-plain": "",
	} {
		put := document.Paths["/call/"+name].Put
		const arg = `"name":"arg","required":true,"schema":{"maxItems":1,"minItems":1,"prefixItems":[{"type":"string"}],"type":"array"}`
		if string(put.RequestBody.Content) != want || strings.Contains(fmt.Sprintf("%s", put.Parameters), arg) != (name == "store") {
			t.Errorf("%s: body %s and parameters %s", name, put.RequestBody.Content, put.Parameters)
		}
	}
}
