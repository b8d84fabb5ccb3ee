package chaos_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"hash/crc32"
	"io"
	"iter"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
)

// httpGrace is how long an HTTP caller waits beyond its deadline, which the node has to enforce. It
// covers connecting and the round trip.
const httpGrace = 20 * time.Millisecond

const (
	typeJSON   = "application/json"
	typeCBOR   = "application/cbor"
	typeEvents = "text/event-stream"
	typeLines  = "application/x-ndjson"
)

// httpCaller sends each call once to a random node. It is safe for concurrent use.
type httpCaller struct {
	urls           []string
	steady, gentle bool // see the methods of scenario
	transport      http.Transport
}

// do makes a call, without the options that HTTP lacks.
func (h *httpCaller) do(ctx context.Context, c *call) {
	r := rand.New(rand.NewPCG(uint64(crc32.ChecksumIEEE([]byte(c.id))), uint64(c.timeout)))
	o, accept := &c.options, typeJSON
	o.idempotent, o.events, o.levels = false, false, false
	switch g := c.graph; {
	case g.shape == "stream":
		c.route, accept = "stream", []string{typeEvents, typeLines}[r.IntN(2)]
		o.header, o.hedge = false, 0
	case g.shape == "single" && !g.commands[0].function.keywords: // a body has only one kind of arguments
		c.route, accept = "/call", []string{typeJSON, typeCBOR}[r.IntN(2)]
		o.header, o.hedge = false, 0
	default:
		c.route = "/run"
	}
	base := h.urls[r.IntN(len(h.urls))]
	c.perform(ctx, httpGrace, func(ctx context.Context) error { return h.send(ctx, c, base, accept) })
}

// send posts the call and checks its results.
func (h *httpCaller) send(ctx context.Context, c *call, base, accept string) error {
	request, err := c.httpRequest(ctx, base, accept)
	if err != nil {
		return err
	}
	response, err := h.transport.RoundTrip(request)
	if err != nil {
		if h.steady && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			c.wrong(late, "the node did not respond by the deadline")
		}
		return h.failure(ctx, err, false)
	}
	defer response.Body.Close()
	ok := response.StatusCode == http.StatusOK
	if ok && c.route == "stream" {
		return c.stream(ctx, h.items(ctx, response.Body, accept == typeEvents))
	}
	body, err := io.ReadAll(response.Body)
	switch {
	case err != nil:
		return h.failure(ctx, err, ok)
	case !ok:
		var failed struct{ Error *jsonError }
		if err := json.Unmarshal(body, &failed); err != nil || failed.Error == nil {
			return errors.New(response.Status + ": " + string(body))
		}
		return failed.Error.convert()
	}
	if got := response.Header.Get("Content-Type"); got != accept {
		c.wrong(wrongResult, "the response is %s, want %s", got, accept)
		return nil
	}
	results := map[string]mpreg.Value{}
	if c.route == "/call" {
		results[commandName(0)] = codec.Raw(codecOf(accept), body)
	} else if err := json.Unmarshal(body, &results); err != nil {
		return err
	}
	c.checkResults(results)
	return nil
}

func codecOf(mediaType string) codec.Codec {
	if mediaType == typeCBOR {
		return codec.CBOR{}
	}
	return codec.JSON{}
}

func (c *call) httpRequest(ctx context.Context, base, accept string) (*http.Request, error) {
	query := url.Values{"timeout": {c.timeout.String()}, "wait": {strconv.FormatBool(c.options.wait)}}
	cmd := &c.graph.commands[0]
	path, content := "/call/"+cmd.function.name, any([]work{cmd.work})
	if c.route == "/run" {
		fields := map[string]any{}
		message, err := c.graph.request().MarshalJSON()
		if err := errors.Join(err, codec.Raw(codec.JSON{}, message).Decode(&fields)); err != nil {
			return nil, err
		}
		if c.options.header {
			fields["headers"] = map[string]string{callHeader: c.id}
		}
		if c.options.hedge > 0 {
			fields["hedge"], fields["hedge_ms"] = true, c.options.hedge.Milliseconds()
		}
		path, content = "/run", fields
	} else {
		query["at"] = cmd.locs
	}
	body, err := codec.Encode(codecOf(accept), content)
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, base+path+"?"+query.Encode(), bytes.NewReader(body.Bytes()))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept", accept)
	if accept == typeCBOR {
		request.Header.Set("Content-Type", typeCBOR)
	}
	if c.options.traced {
		request.Header.Set("Traceparent", traceOf(c.id))
	}
	return request, nil
}

// items parses a stream of server-sent events or of JSON lines.
func (h *httpCaller) items(ctx context.Context, body io.Reader, events bool) iter.Seq2[result, error] {
	return func(yield func(result, error) bool) {
		for lines := bufio.NewReader(body); ; {
			line, err := lines.ReadBytes('\n')
			data, isData := bytes.CutPrefix(line, []byte("data: "))
			var item struct {
				result
				Error *jsonError
			}
			switch {
			case ctx.Err() != nil, err != nil && (err != io.EOF || events || len(line) > 0):
				err = h.failure(ctx, err, true)
			case err == io.EOF, string(line) == "event: end\n":
				return
			case events && !isData:
				continue
			default:
				if err = json.Unmarshal(data, &item); item.Error != nil {
					err = item.Error.convert()
				}
			}
			if !yield(item.result, err) || err != nil {
				return
			}
		}
	}
}

// failure returns what a caller can conclude when it gets no complete response. started is whether the
// status was 200.
func (h *httpCaller) failure(ctx context.Context, cause error, started bool) *mpreg.Error {
	e := mpreg.Errorf(mpreg.Unavailable, "no complete response: %v", cause)
	switch op, _ := errors.AsType[*net.OpError](cause); {
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		e.Code = mpreg.DeadlineExceeded
	case ctx.Err() != nil:
		e.Code = mpreg.Canceled
	case op != nil && op.Op == "dial", h.gentle: // a drain may close a connection only before its request starts
		e.Executed = mpreg.ExecutedNo
	}
	if started {
		e.Executed = mpreg.ExecutedYes
	}
	return e
}

// jsonError is an error as HTTP callers and workers receive it.
type jsonError struct {
	Code    mpreg.Code     `json:"code"`
	Message string         `json:"message"`
	Details map[string]any `json:"details,omitempty"`
}

func (e *jsonError) convert() *mpreg.Error {
	command, _ := e.Details["command"].(string)
	executed := map[any]mpreg.Executed{"no": mpreg.ExecutedNo, "yes": mpreg.ExecutedYes}[e.Details["executed"]]
	return &mpreg.Error{Code: e.Code, Message: e.Message, Command: command, Executed: executed, Details: e.Details}
}
