package wire_test

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// seed starts a fuzz target with the vectors of a file.
func seed(f *testing.F, file string) {
	f.Helper()
	for _, v := range vectors[vector](f, file) {
		f.Add([]byte(v.Message))
	}
}

// checkRejection checks that an error has an invalid-input code and encodes to a size that
// is independent of the input.
func checkRejection(t *testing.T, err error) {
	t.Helper()
	e := wireError(t, err)
	if e.Code != rpcerr.InvalidRequest && e.Code != rpcerr.ResourceExhausted {
		t.Fatalf("got %v", e)
	}
	if response, err := wire.AppendResponse(nil, &wire.Response{U: "1", Error: e}, 4000); err != nil || !validText(response) {
		t.Fatalf("%v: %s", err, response)
	}
}

func FuzzDecodeRequest(f *testing.F) {
	seed(f, "request.json")
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := wire.DecodeRequest(data)
		if err != nil {
			checkRejection(t, err)
			return
		}
		if r.U == "" || len(r.Commands) == 0 || r.Timeout() < 0 {
			t.Fatalf("accepted %s", data)
		}
		message, err := wire.AppendRequest(nil, r)
		if err != nil || !validText(message) {
			t.Fatalf("%v: %s", err, message)
		}
		again, err := wire.DecodeRequest(message)
		if err != nil {
			t.Fatalf("%v: %s", err, message)
		}
		if diff := cmp.Diff(r, again, equal); diff != "" {
			t.Fatalf("(-first +second):\n%s", diff)
		}
		if h := wire.Sniff(message); h.Role != wire.RoleRequest || h.U != r.U {
			t.Fatalf("sniffed %+v in %s", h, message)
		}
	})
}

func FuzzDecodeResponse(f *testing.F) {
	for _, message := range []string{
		`{"role":"rpc-response","u":"1","r":{"a":[1.0],"b":{}},"error":null}`,
		`{"role":"rpc-response","u":"1","r":{"a":1,"\u0061":2},"error":null}`,
		`{"role":"rpc-response","u":"1","r":null,"error":{"code":1001,"message":"m"}}`, ` {"u" : "1" , "r" : { } } `,
	} {
		f.Add([]byte(message))
	}
	seed(f, "response.json")
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := wire.DecodeResponse(data)
		if err != nil {
			checkRejection(t, err)
			return
		}
		sortResults(r)
		message, err := wire.AppendResponse(nil, r, 0)
		if err != nil || !validText(message) {
			t.Fatalf("%v: %s", err, message)
		}
		again, err := wire.DecodeResponse(message)
		if err != nil {
			t.Fatalf("%v: %s", err, message)
		}
		sortResults(again)
		if second, err := wire.AppendResponse(nil, again, 0); err != nil || !bytes.Equal(second, message) {
			t.Fatalf("%v\nfirst  %s\nsecond %s", err, message, second)
		}
	})
}

func FuzzDecodeCancel(f *testing.F) {
	seed(f, "cancel.json")
	f.Fuzz(func(t *testing.T, data []byte) {
		c, err := wire.DecodeCancel(data)
		if err != nil {
			checkRejection(t, err)
			return
		}
		again, err := wire.DecodeCancel(wire.AppendCancel(nil, c.U))
		if err != nil || c.U == "" || *again != *c {
			t.Fatalf("got %+v, then %+v, %v", c, again, err)
		}
	})
}

func FuzzDecodeAuth(f *testing.F) {
	seed(f, "auth.json")
	f.Fuzz(func(t *testing.T, data []byte) {
		a, err := wire.DecodeAuth(data)
		if err != nil {
			checkRejection(t, err)
		} else if a.U == "" || a.Token == "" {
			t.Fatalf("accepted %s", data)
		}
	})
}

func FuzzDecodeAck(f *testing.F) {
	seed(f, "ack.json")
	f.Fuzz(func(t *testing.T, data []byte) {
		a, err := wire.DecodeAck(data)
		if err != nil {
			checkRejection(t, err)
			return
		}
		inRange := a.N >= 0 && a.N <= wire.MaxWindow && a.Bytes >= 0 && a.Bytes <= wire.MaxWindowBytes
		if a.U == "" || !inRange || a.N == 0 && a.Bytes == 0 {
			t.Fatalf("accepted %s", data)
		}
	})
}

// More input never changes what Sniff found in a prefix, except for a wrapped request's ID.
func FuzzSniff(f *testing.F) {
	seed(f, "head.json")
	seed(f, "request.json")
	f.Fuzz(func(t *testing.T, data []byte) {
		whole := wire.Sniff(data)
		var before wire.Envelope
		for end := range min(len(data), 1000) {
			h := wire.Sniff(data[:end:end])
			if h.Role == "" && before.Role != "" || h.U == "" && before.U != "" || h.Role != "" && before.Role != "" && h.Role != before.Role {
				t.Fatalf("%q: %+v after %+v", data[:end], h, before)
			}
			before = h
		}
		if len(data) <= 1000 && before.Role != "" && whole.Role != before.Role {
			t.Fatalf("%q: %+v after %+v", data, whole, before)
		}
		head, err := wire.DecodeEnvelope(data)
		if err != nil {
			checkRejection(t, err)
		} else if head.Role != "" && whole.Role == "" && !json.Valid(data) {
			t.Fatalf("%q: %+v, and malformed", data, head)
		}
	})
}
