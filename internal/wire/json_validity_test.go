package wire_test

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// Invalid UTF-8 would be relayed in arguments and close the receiver's connection. Both
// the fast and the slow path reject it.
func TestMessagesAreUTF8(t *testing.T) {
	for name, row := range map[string]struct {
		message string // % marks the invalid UTF-8
		decode  func([]byte) error
	}{
		"request, an argument": {`{"role":"rpc","u":"1","cmds":[{"name":"a","fun":"f","args":["%"]}]}`, decodeRequest},
		"request, a name":      {`{"role":"rpc","u":"1","cmds":[{"name":"%","fun":"f"}]}`, decodeRequest},
		"request, unknown":     {`{"role":"rpc","x":"%","u":"1","cmds":[{"name":"a","fun":"f"}]}`, decodeRequest},
		"request, older":       {`{"role":"rpc","rpc":{"u":"1","cmds":[{"name":"a","fun":"f","args":["%"]}]}}`, decodeRequest},
		"response":             {`{"role":"rpc-response","u":"1","r":{"a":"%"},"error":null}`, func(data []byte) error { _, err := wire.DecodeResponse(data); return err }},
		"response, an error":   {`{"role":"rpc-response","u":"1","r":null,"error":{"code":1003,"message":"%"}}`, func(data []byte) error { _, err := wire.DecodeResponse(data); return err }},
		"answer":               {`{"role":"internal-answer","u":"w1","answer":"%"}`, func(data []byte) error { _, err := wire.DecodeWorkerResponse(data); return err }},
		"notice":               {`{"role":"server","u":"1","server":{"what":"HELLO","funs":["%"]}}`, func(data []byte) error { _, err := wire.DecodeWorkerNotice(data); return err }},
		"cancel":               {`{"role":"cancel","u":"%"}`, func(data []byte) error { _, err := wire.DecodeCancel(data); return err }},
		"head":                 {`{"role":"rpc","u":"%"}`, func(data []byte) error { _, err := wire.DecodeEnvelope(data); return err }},
	} {
		t.Run(name, func(t *testing.T) {
			if err := row.decode([]byte(strings.Replace(row.message, "%", `é\ud800`, 1))); err != nil {
				t.Errorf("UTF-8: %v", err)
			}
			err := row.decode([]byte(strings.Replace(row.message, "%", "é\xff", 1)))
			if err == nil {
				t.Fatal("what is no UTF-8 is accepted")
			}
			e := wireError(t, err)
			if e.Code != rpcerr.InvalidRequest || !strings.Contains(e.Message, "invalid UTF-8") {
				t.Errorf("got %v, want invalid_request and the text %q", e, "invalid UTF-8")
			}
		})
	}
	_, err := wire.DecodeCancel([]byte("{\"u\":\"\xc3\x28\"}"))
	if e := wireError(t, err); e.Message != "malformed JSON at byte 7: invalid UTF-8" {
		t.Errorf("got %v, want Message %q", e, "malformed JSON at byte 7: invalid UTF-8")
	}
}

func decodeRequest(data []byte) error { _, err := wire.DecodeRequest(data); return err }

// A malformed JSON value is never embedded in a message, where it could inject fields.
func TestValuesCannotInjectFields(t *testing.T) {
	for name, text := range map[string]string{
		"what closes the object": `1},"error":{"code":1,"message":"m"`,
		"what is cut off":        `{"a":`,
		"nothing":                ``,
		"what is no UTF-8":       "\"\xff\"",
	} {
		bad := raw(text)
		for place, appendTo := range map[string]func() ([]byte, error){
			"a result": func() ([]byte, error) {
				return wire.AppendResponse(nil, &wire.Response{U: "1", Results: []wire.Result{{Name: "c", Value: bad}}}, 0)
			},
			"a level": func() ([]byte, error) {
				return wire.AppendResponse(nil, &wire.Response{U: "1", Intermediate: []wire.Level{{Results: wire.Results{"c": bad}}}}, 0)
			},
			"an item": func() ([]byte, error) { return (&wire.ItemStream{U: "1", Command: "c"}).Append(nil, 0, bad) },
		} {
			message, err := appendTo()
			if err == nil {
				t.Errorf("%s as %s: %s", name, place, message)
				continue
			}
			if e := wireError(t, err); e.Code != rpcerr.Internal || e.Command != "c" || !strings.Contains(e.Message, "labeled as JSON") {
				t.Errorf("%s as %s: got %v, %v", name, place, e, e.Details)
			}
		}
		_, err := wire.AppendWorkerCall(nil, &wire.WorkerCall{U: "w1", Function: "f", Args: []codec.Value{bad}})
		if e := wireError(t, err); e.Code != rpcerr.InvalidArgument {
			t.Errorf("%s as an argument: got %v", name, e)
		}
		e := rpcerr.New(rpcerr.Failed, rpcerr.ExecutedMaybe, "m").WithDetail("bad", bad).WithDetail("good", raw("1.0"))
		response, err := wire.AppendResponse(nil, &wire.Response{U: "1", Error: e}, 0)
		const want = `{"role":"rpc-response","u":"1","r":null,"error":{"code":1003,"message":"m","details":{"executed":"maybe","good":1.0}}}`
		if err != nil || string(response) != want {
			t.Errorf("%s as a detail: %v\n got %s\nwant %s", name, err, response, want)
		}
	}
}

// validText reports whether a message is valid JSON and valid WebSocket text.
func validText(message []byte) bool { return json.Valid(message) && utf8.Valid(message) }
