package mpreg_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
)

// A releaseRequest is a request that each releaseCaller can send. It is either a graph, or a call with one argument.
type releaseRequest struct {
	graph *mpreg.Request

	function string
	argument string // needs no escaping in JSON
	stream   bool   // the result is a stream
	input    bool   // the argument is the only item of an input stream

	timeout time.Duration
}

// A sendFunc makes a request, and reads all of its response. It cancels the request when ctx is done.
type sendFunc func(ctx context.Context, request releaseRequest) error

// A releaseCaller is a way to reach a node. The connection stays open after a request, so that its quota can be checked.
type releaseCaller struct {
	name    string
	connect func(r *releaseRig, node int) sendFunc
}

var (
	inProcessCaller = releaseCaller{"in-process", connectInProcess}
	networkCallers  = []releaseCaller{{"Go client", connectClient}, {"JSON protocol", connectSocket}, {"HTTP", connectHTTP}}
	releaseCallers  = append(slices.Clone(networkCallers), inProcessCaller)
)

func connectInProcess(r *releaseRig, node int) sendFunc {
	return sendThrough(r.Node(node).Server().Client())
}

func connectClient(r *releaseRig, node int) sendFunc {
	client := mpreg.NewClient(r.Node(node).URL(), mpreg.WithDialer(r.dial), mpreg.WithoutDiscovery(),
		mpreg.WithCodec(codec.CBOR{}), mpreg.WithLogger(slog.New(slog.DiscardHandler)))
	r.t.Cleanup(func() { _ = client.Close() })
	return sendThrough(client)
}

func sendThrough(client *mpreg.Client) sendFunc {
	return func(ctx context.Context, request releaseRequest) (err error) {
		view := client.With(mpreg.Timeout(request.timeout))
		switch {
		case request.graph != nil:
			_, err = view.Do(ctx, request.graph)
		case request.input:
			_, err = view.Call(ctx, request.function, slices.Values([]string{request.argument}))
		case request.stream:
			for _, itemErr := range view.Stream(ctx, request.function, request.argument) {
				err = itemErr
			}
		default:
			_, err = view.Call(ctx, request.function, request.argument)
		}
		return err
	}
}

// A releaseSocket is a client of the JSON protocol that makes one request at a time.
type releaseSocket struct {
	rig *releaseRig
	url string

	writing  sync.Mutex
	conn     *websocket.Conn // nil before the first request, and after the connection was lost
	requests int
}

func connectSocket(r *releaseRig, node int) sendFunc {
	return (&releaseSocket{rig: r, url: r.Node(node).URL()}).send
}

func (s *releaseSocket) send(ctx context.Context, request releaseRequest) error {
	if s.conn == nil {
		dialer := websocket.Dialer{NetDialContext: s.rig.dial}
		conn, response, err := dialer.DialContext(ctx, s.url, nil)
		if err != nil {
			return err
		}
		_ = response.Body.Close()
		s.conn = conn
	}
	conn := s.conn
	s.requests++
	id := s.requests
	write := func(role, fields string) {
		s.writing.Lock()
		defer s.writing.Unlock()
		message := fmt.Appendf(nil, `{"role":%q,"u":"%d"%s}`, role, id, fields)
		_ = conn.WriteMessage(websocket.TextMessage, message) // the next read fails too
	}
	write("rpc", fmt.Sprintf(`,"timeout_ms":%d,%s`, request.timeout.Milliseconds(), request.jsonFields()))
	stop := context.AfterFunc(ctx, func() { write("cancel", "") })
	defer stop()
	for sentInput := false; ; {
		_, message, err := conn.ReadMessage()
		if err != nil {
			s.conn = nil
			return err
		}
		switch role := jsonField(message, "role"); {
		case role == "rpc-response":
			return errorIn(message)
		case role == "pull" && !sentInput:
			write("input", `,"item":`+request.jsonArgument())
			write("input-end", `,"items":1`)
			sentInput = true
		}
	}
}

// jsonFields returns the fields of a request in the JSON protocol, without the braces around them.
func (r releaseRequest) jsonFields() string {
	switch {
	case r.graph != nil:
		object, err := r.graph.MarshalJSON()
		if err != nil {
			panic(err)
		}
		return string(object[1 : len(object)-1])
	case r.input:
		return fmt.Sprintf(`"refs":"strict","cmds":[{"name":"c","fun":%q,"args":[null],"input":0}]`, r.function)
	}
	return fmt.Sprintf(`"stream":%t,"cmds":[{"name":"c","fun":%q,"args":[%s]}]`, r.stream, r.function, r.jsonArgument())
}

func (r releaseRequest) jsonArgument() string { return `"` + r.argument + `"` }

// errorIn returns the field "error" of a JSON object, or nil.
func errorIn(object []byte) error {
	if failure, ok := codec.Raw(codec.JSON{}, object).Get("error"); ok && !failure.IsNull() {
		return fmt.Errorf("%s", failure.Bytes())
	}
	return nil
}

func connectHTTP(r *releaseRig, node int) sendFunc {
	transport := &http.Transport{DialContext: r.dial}
	r.t.Cleanup(transport.CloseIdleConnections)
	return func(ctx context.Context, request releaseRequest) error {
		httpRequest, err := request.inHTTP(ctx, r.Node(node).Name())
		if err != nil {
			return err
		}
		response, err := transport.RoundTrip(httpRequest)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		var body bytes.Buffer
		if _, err := io.Copy(&body, response.Body); err != nil {
			return err
		}
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("status %d: %s", response.StatusCode, &body)
		}
		lines := bytes.Split(bytes.TrimSpace(body.Bytes()), []byte("\n"))
		return errorIn(lines[len(lines)-1]) // a stream has sent its status before it fails
	}
}

func (r releaseRequest) inHTTP(ctx context.Context, host string) (*http.Request, error) {
	const jsonLines = "application/x-ndjson"
	path := "/call/" + r.function
	body := "[" + r.jsonArgument() + "]"
	header := http.Header{"Content-Type": {"application/json"}}
	switch {
	case r.graph != nil:
		path = "/run"
		body = "{" + r.jsonFields() + "}"
	case r.input:
		body = r.jsonArgument() + "\n"
		header.Set("Content-Type", jsonLines)
	case r.stream:
		header.Set("Accept", jsonLines)
	}
	url := fmt.Sprintf("http://%s%s?timeout=%v", host, path, r.timeout)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = header
	return request, nil
}
