package protocoltest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"net/http"
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// column returns an array of n bytes with the shape [n, 1], in hexadecimal. It takes 6n bytes in JSON, and 56n
// in an any.
func column(n int) string {
	return fmt.Sprintf("d82882821a%08x01d8405a%08x", n, n) + strings.Repeat("c8", n)
}

// post returns the status and the body of the response to a request that accepts the given type.
func post(ctx context.Context, s *mpreg.Server, path, accept, body string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http"+strings.TrimPrefix(s.URL(), "ws")+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	request.Header.Set("Accept", accept)
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return response.Status + " " + string(text), err
}

const (
	arrayMessageBytes = 1 << 20
	fittingRows       = 100_000 // twice as many do not fit
	tooLarge          = `"limit":"message_bytes"`
)

func TestArrayResultsStopAtTheMessageLimit(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{MaxMessageBytes: arrayMessageBytes})
	worker := dialCBOR(t, s)
	worker.Register(`{"fun":"f","locs":["x","y"]}`)
	const one, two = `{"name":"a","fun":"f"}`, `{"name":"a","fun":"f"},{"name":"b","fun":"f"}`
	for _, c := range []struct {
		path, body  string
		calls, rows int
		want        string
	}{
		{"/call/f", "[]", 1, fittingRows, "200 OK [[200],[200],"},
		{"/call/f", "[]", 1, 2 * fittingRows, tooLarge},
		{"/run", `{"cmds":[` + one + `]}`, 1, fittingRows, `200 OK {"a":[[200],[200],`},
		{"/run", `{"cmds":[` + two + `]}`, 2, fittingRows, tooLarge},
		{"/run", `{"refs":"strict","cmds":[{"name":"a","fun":"f","at_each":["x","y"]}]}`, 2, fittingRows, "fan-out exceed the limit"},
		{"/run", `{"refs":"strict","cmds":[` + one + `,{"name":"b","fun":"f","args":[[null]],"refs":{"/args/0/0":["a"]}}]}`, 1, 8 * fittingRows, `"limit":"value_bytes"`},
	} {
		response := testkit.Later(func() (string, error) { return post(t.Context(), s, c.path, "application/json", c.body) })
		for range c.calls {
			worker.answer(worker.read(), column(c.rows))
		}
		got := testkit.Within(t, "the response", response)
		if !strings.Contains(got.Value, c.want) || c.want == tooLarge && !strings.HasPrefix(got.Value, "413") {
			t.Errorf("%s with %d times %d rows: got %.300s, %v; want %s", c.path, c.calls, c.rows, got.Value, got.Err, c.want)
		}
	}

	plain := testkit.Dial(t, s.URL(), websocket.Dialer{})
	for _, request := range []string{testkit.Request(one), `{"role":"rpc","u":"8","stream":true,"cmds":[` + one + `]}`} {
		plain.Send(request)
		if call := worker.read(); strings.Contains(call.text, `"stream":true`) {
			worker.send(`{"role":"internal-answer","u":"`+call.u+`","item":null}`, "/item", column(2*fittingRows))
		} else {
			worker.answer(call, column(2*fittingRows))
		}
		if got := plain.Next(); !strings.Contains(got, tooLarge) {
			t.Errorf("%s: got %.300s, want the text %v", request, got, tooLarge)
		}
	}
}

func TestArrayItemsStopAtTheMessageLimitOverHTTP(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{MaxMessageBytes: arrayMessageBytes})
	worker := dialCBOR(t, s)
	worker.Register(`{"fun":"f"}`)
	response := testkit.Later(func() (string, error) { return post(t.Context(), s, "/call/f", "application/x-ndjson", "[]") })
	worker.send(`{"role":"internal-answer","u":"`+worker.read().u+`","item":null}`, "/item", column(2*fittingRows))
	if got := testkit.Within(t, "the response", response); !strings.Contains(got.Value, tooLarge) {
		t.Errorf("got %.300s, %v; want the text %v", got.Value, got.Err, tooLarge)
	}
}

func TestArrayArgumentsStopAtTheMessageLimitOfAJSONWorker(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{MaxMessageBytes: arrayMessageBytes})
	testkit.RegisterWorker(t, s.URL(), `{"fun":"f"}`)
	caller := dialCBOR(t, s)
	for _, pointer := range []string{"/cmds/0/args/0", "/cmds/0/kwargs/x"} {
		caller.send(strictRequest(`{"name":"a","fun":"f","args":[null],"kwargs":{"x":null}}`), pointer, column(2*fittingRows))
		caller.expect(tooLarge)
	}
}

func TestArraysInUntypedParametersAreCharged(t *testing.T) {
	const rows, expanded = 20_000, 56 * 20_000
	s := nodetest.Serve(t, mpreg.Config{MaxInFlightBytes: expanded * 3 / 2})
	s.MustRegister("any", func(any) {})
	s.MustRegister("lists", func([][]any) {})
	s.MustRegister("variadic", func(...any) {})
	s.MustRegister("kwargs", func(mpreg.Kwargs) {})
	s.MustRegister("field", func(struct{ X any }) {})
	s.MustRegister("raw", func(json.RawMessage) {})
	s.MustRegister("typed", func(any, [][]uint16) {})
	s.MustRegister("items", func(items iter.Seq2[any, error]) {
		for range items {
		}
	})
	started := make(chan struct{}, 2)
	s.MustRegister("hold", func(ctx context.Context, _ any) {
		started <- struct{}{}
		<-ctx.Done()
	})
	hold := func(value string) {
		dialCBOR(t, s).send(strictRequest(`{"name":"a","fun":"hold","args":[null]}`), "/cmds/0/args/0", value)
		testkit.Within(t, "the start of the call", started)
	}
	hold(cborBlob) // a request that runs alone is never rejected, so a charge that did not end would go unnoticed

	const positional, keyword, succeeded = `"args":[null]`, `"kwargs":{"X":null}`, `"r":{"a":null}`
	caller := dialCBOR(t, s)
	call := func(function, arguments, pointer, value string) {
		caller.send(strictRequest(`{"name":"a","fun":"`+function+`",`+arguments+`}`), "/cmds/0"+pointer, value)
	}
	for _, c := range []struct{ function, arguments, pointer, prefix string }{
		{"any", positional, "/args/0", ""},
		{"variadic", positional, "/args/0", ""},
		{"kwargs", keyword, "/kwargs/X", ""},
		{"field", keyword, "/kwargs/X", ""},
		{"field", positional, "/args/0", "a16158"},
		{"items", positional, "/args/0", "81"},
		{"raw", positional, "/args/0", ""},
		{"lists", positional, "/args/0", ""},
	} {
		call(c.function, c.arguments, c.pointer, c.prefix+column(rows))
		caller.expect(succeeded)
		call(c.function, c.arguments, c.pointer, c.prefix+column(3*rows))
		caller.expect(`"limit":"array_bytes"`)
	}
	call("typed", `"args":[1,null]`, "/args/1", column(3*rows))
	caller.expect(succeeded)

	hold(column(rows))
	call("any", positional, "/args/0", column(rows))
	caller.expect(`"limit":"in_flight_bytes"`)
}
