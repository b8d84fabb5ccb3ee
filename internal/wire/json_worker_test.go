package wire_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

func TestWorkerNoticeVectors(t *testing.T) {
	want := func(t *testing.T, data []byte) *wire.WorkerNotice {
		in := load[struct {
			U         string             `json:"u"`
			What      string             `json:"what"`
			ClusterID string             `json:"cluster_id"`
			Offers    []wire.WorkerOffer `json:"offers"`
			MaxBytes  int64              `json:"message_bytes"`
			Adaptive  bool               `json:"adaptive_window"`
		}](t, data)
		return &wire.WorkerNotice{U: in.U, What: in.What, ClusterID: in.ClusterID, Offers: in.Offers, MaxBytes: in.MaxBytes, AdaptiveWindow: in.Adaptive}
	}
	run(t, "worker_server.json", func(data []byte) (*wire.WorkerNotice, error) {
		n, err := wire.DecodeWorkerNotice(data)
		if n != nil {
			n.AdvertisedURL = "" // the vectors don't have it: see TestWorkerNoticeOfOriginal
		}
		return n, err
	}, want, nil)
}

// Original mpreg programs advertise their built-in functions, and servers also their URL.
func TestWorkerNoticeOfOriginal(t *testing.T) {
	for server, want := range map[string]*wire.WorkerNotice{
		`"what":"HELLO","funs":["echo","f","echos","list_peers"],"locs":["a"]`: {What: "HELLO", Offers: []wire.WorkerOffer{{Function: "f", Locs: []string{"a"}}}},
		`"what":"HELLO","funs":["echo","echos"]`:                               {What: "HELLO", Offers: []wire.WorkerOffer{}},
		`"what":"HELLO","funs":["f"],"advertised_urls":["ws://a:1","ws://b"]`:  {What: "HELLO", Offers: []wire.WorkerOffer{{Function: "f"}}, AdvertisedURL: "ws://a:1"},
		`"what":"HELLO","funs":["f"],"advertised_urls":[]`:                     {What: "HELLO", Offers: []wire.WorkerOffer{{Function: "f"}}},
		`"what":"HELLO","funs":["f"],"advertised_urls":null`:                   {What: "HELLO", Offers: []wire.WorkerOffer{{Function: "f"}}},
		`"what":"HELLO","funs":["f"],"advertised_urls":"ws://a"`:               {What: "HELLO", Offers: []wire.WorkerOffer{{Function: "f"}}},
		`"what":"HELLO","offers":[{"fun":"echo"}]`:                             {What: "HELLO", Offers: []wire.WorkerOffer{{Function: "echo"}}},
		`"what":"GOODBYE","funs":["echo"],"advertised_urls":["ws://a:1"]`:      {What: "GOODBYE", Offers: []wire.WorkerOffer{}},
		`"what":"GOODBYE","offers":[]`:                                         {What: "GOODBYE", Offers: []wire.WorkerOffer{}},
		`"what":"GOODBYE","funs":[]`:                                           {What: "GOODBYE", Offers: []wire.WorkerOffer{}},
		`"what":"GOODBYE","funs":null`:                                         {What: "GOODBYE"},
	} {
		got, err := wire.DecodeWorkerNotice([]byte(`{"role":"server","u":"h","server":{` + server + `}}`))
		want.U = "h"
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("%s: %v (-want +got):\n%s", server, err, diff)
		}
	}
}

// Limits apply to a notice's encoded size as well as to its decoded fields.
func TestWorkerNoticeBounds(t *testing.T) {
	hello := func(field, entries string) []byte {
		return []byte(`{"role":"server","u":"h1","server":{"what":"HELLO","` + field + `":[` + entries + `]}}`)
	}
	for name, test := range map[string]struct {
		message []byte
		limit   string
		most    int64
	}{
		"the message": {hello("offers", repeat("{}", 400_000)), "server_bytes", 1 << 20},
		"offers":      {hello("offers", repeat(`{"fun":"f"}`, 1025)), "server.offers_entries", 1024},
		"names":       {hello("funs", repeat(`"f"`, 1025)), "server.funs_entries", 1024},
		"locs":        {hello("locs", repeat(`"l"`, 65)+`],"funs":["f"`), "server.locs_entries", 64},
		"doc":         {hello("offers", `{"fun":"f","doc":"`+strings.Repeat("é", 4097)+`"}`), "doc_characters", 4096},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := wire.DecodeWorkerNotice(test.message)
			e := wireError(t, err)
			if e.Code != rpcerr.ResourceExhausted || e.Details[rpcerr.DetailLimit] != test.limit || e.Details[rpcerr.DetailMax] != test.most {
				t.Errorf("got %v %v, want the limit %s of %d", e, e.Details, test.limit, test.most)
			}
			checkRejection(t, err)
		})
	}
	n, err := wire.DecodeWorkerNotice(hello("funs", repeat(`"f"`, 1024)))
	if err != nil || len(n.Offers) != 1024 {
		t.Errorf("as many as there may be: %v, %v", n, err)
	}
}

func TestWorkerResponseVectors(t *testing.T) {
	want := func(t *testing.T, data []byte) *wire.WorkerResponse {
		in := load[struct {
			U      string `json:"u"`
			Answer string `json:"answer"`
			Error  *struct {
				Code    rpcerr.Code      `json:"code"`
				Message string           `json:"message"`
				Details map[string]int64 `json:"details"`
			} `json:"error"`
			Item     bool   `json:"item"`
			Items    *int64 `json:"items"`
			Executed string `json:"executed"`
		}](t, data)
		a := &wire.WorkerResponse{U: in.U, Item: in.Item, NotRun: in.Executed == "no"}
		switch {
		case in.Items != nil:
			a.Streamed, a.Items = true, *in.Items
			return a
		case in.Error == nil:
			a.Value = raw(in.Answer)
			return a
		}
		a.Error = &rpcerr.Error{Code: in.Error.Code, Message: in.Error.Message, ExecutedOmitted: true}
		for key, n := range in.Error.Details {
			a.Error = a.Error.WithDetail(key, n)
		}
		return a
	}
	run(t, "worker_answer.json", wire.DecodeWorkerResponse, want, nil)
}

func TestWorkerCallVectors(t *testing.T) {
	eachVector(t, "worker_call.json", func(t *testing.T, v vector) {
		in := load[struct {
			U           string            `json:"u"`
			Command     string            `json:"command"`
			Args        []vectorValue     `json:"args"`
			Kwargs      map[string]string `json:"kwargs"`
			Locs        []string          `json:"locs"`
			OfferLocs   []string          `json:"offer_locs"`
			Shard       string            `json:"shard"`
			TimeoutUS   int64             `json:"timeout_us"`
			Traceparent string            `json:"traceparent"`
			Headers     map[string]string `json:"headers"`
			Caller      *wire.Caller      `json:"caller"`
			Window      int               `json:"window"`
			WindowBytes int64             `json:"window_bytes"`
		}](t, v.Decoded)
		c := &wire.WorkerCall{
			U: in.U, Function: in.Command, Kwargs: raws(in.Kwargs), Locs: in.Locs, OfferLocs: in.OfferLocs, Shard: in.Shard,
			Timeout: time.Duration(in.TimeoutUS) * time.Microsecond, Traceparent: in.Traceparent, Headers: in.Headers, Caller: in.Caller,
			Window: in.Window, WindowBytes: in.WindowBytes,
		}
		for _, arg := range in.Args {
			c.Args = append(c.Args, arg.Value)
		}
		got, err := wire.AppendWorkerCall(nil, c)
		if err != nil {
			t.Fatal(err)
		}
		checkMessage(t, string(v.Message), string(got))
	})
}

// Only the timeout changes, even if arguments, attachments, headers and claims have its key.
func TestSetWorkerCallTimeout(t *testing.T) {
	const key = `,"timeout_ms":`
	attached, err := codec.Encode(codec.CBOR{}, key+"7,")
	if err != nil {
		t.Fatal(err)
	}
	decoys := map[string]string{"a": key + "7,", "timeout_ms": "7"}
	for _, test := range []struct {
		before, left time.Duration
		old, want    string
	}{
		{1234500 * time.Microsecond, 20 * time.Millisecond, "1234.5", "20    "},
		{1234500 * time.Microsecond, 987654321, "1234.5", "987.65"},
		{1234500 * time.Microsecond, -time.Second, "1234.5", "0.001 "},
		{time.Second, 999900 * time.Microsecond, "1000", "999 "},
		{100 * time.Millisecond, 0, "100", "0.1"},
		{10 * time.Millisecond, 0, "10", "1 "},
	} {
		for _, attach := range []bool{false, true} {
			message, err := wire.AppendWorkerCall(nil, &wire.WorkerCall{
				U: "w1", Function: "f", Args: []codec.Value{raw(`{"a":1` + key + `7,"b":1}`), attached}, Attach: attach,
				Timeout: test.before, Headers: decoys, Caller: &wire.Caller{Claims: decoys},
			})
			if err != nil {
				t.Fatal(err)
			}
			want := strings.Replace(string(message), key+test.old+",", key+test.want+",", 1)
			wire.SetWorkerCallTimeout(message, test.left)
			if string(message) != want {
				t.Errorf("%v of %v:\n got %q\nwant %q", test.left, test.before, message, want)
			}
		}
	}
}

func TestWorkerCallTranscodes(t *testing.T) {
	in, err := codec.Encode(codec.CBOR{}, []any{int64(1), "x"})
	if err != nil {
		t.Fatal(err)
	}
	got, err := wire.AppendWorkerCall(nil, &wire.WorkerCall{U: "w1", Function: "f", Args: []codec.Value{in, {}}, Timeout: 1})
	want := `{"role":"internal-rpc","u":"w1","command":"f","args":[[1,"x"],null],"kwargs":{},"results":{},"locs":[],"timeout_ms":0.001,"headers":{}}`
	if err != nil || string(got) != want {
		t.Errorf("error %v\n got %s\nwant %s", err, got, want)
	}
	for name, bad := range map[string]codec.Value{
		"what closes the list":        raw(`1],"u":"w9","args":[2`),
		"what is cut off":             raw(`[1`),
		"nothing":                     raw(``),
		"what JSON has not":           codec.Raw(codec.CBOR{}, []byte{0xf9, 0x7e, 0x00}),
		"what no codec here can read": codec.Raw(wire.UnknownCodec{}, []byte("x")),
	} {
		for place, c := range map[string]*wire.WorkerCall{
			"args[0]":     {U: "w1", Function: "f", Args: []codec.Value{bad}},
			`keyword "k"`: {U: "w1", Function: "f", Kwargs: map[string]codec.Value{"k": bad}},
		} {
			out, err := wire.AppendWorkerCall(nil, c)
			if e := wireError(t, err); out != nil || e.Code != rpcerr.InvalidArgument || !strings.HasPrefix(e.Message, "cannot encode "+place+" as JSON for a worker") {
				t.Errorf("%s as %s: %q, %v", name, place, out, e)
			}
		}
	}
}

// The worker's size limit covers every part of a call.
func TestWorkerCallBound(t *testing.T) {
	text := raw(`"` + strings.Repeat("x", 100) + `"`)
	for name, c := range map[string]*wire.WorkerCall{
		"arguments": {Args: []codec.Value{text, text}},
		"keywords":  {Kwargs: map[string]codec.Value{"a": text, "b": text}},
		"headers":   {Headers: map[string]string{"a": string(text.Bytes())}},
	} {
		c.U, c.Function = "w1", "f"
		message, err := wire.AppendWorkerCall([]byte("before"), c)
		if err != nil {
			t.Fatal(err)
		}
		size := int64(len(message) - len("before"))
		for limit, fits := range map[int64]bool{size: true, size - 1: false, 150: false} {
			c.MaxBytes = limit
			out, err := wire.AppendWorkerCall([]byte("before"), c)
			if fits {
				if !bytes.Equal(out, message) || err != nil {
					t.Errorf("%s, %d bytes: %s, %v", name, limit, out, err)
				}
				continue
			}
			if e := wireError(t, err); out != nil || e.Code != rpcerr.ResourceExhausted || e.Details[rpcerr.DetailLimit] != "message_bytes" || e.Details[rpcerr.DetailMax] != limit {
				t.Errorf("%s, %d bytes: %s, %v %v", name, limit, out, e, e.Details)
			}
		}
	}
}

func TestWorkerCallOmitsSenderToFit(t *testing.T) {
	argument, err := codec.Encode(codec.CBOR{}, "text")
	if err != nil {
		t.Fatal(err)
	}
	for _, attach := range []bool{false, true} {
		c := wire.WorkerCall{U: "w1", Function: "f", Args: []codec.Value{argument}, Attach: attach}
		want, _ := wire.AppendWorkerCall(nil, &c)
		c.Sender = "storefront"
		c.MaxBytes = int64(len(want))
		if got, err := wire.AppendWorkerCall(nil, &c); err != nil || !bytes.Equal(got, want) {
			t.Errorf("attach=%t: got %q and %v, want %q", attach, got, err, want)
		}
	}
}

// Any call round-trips through its message.
func TestWorkerCallReadsBack(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := commands.Draw(t, "command")
		headers := rapid.MapOfN(names, rapid.String(), 0, 3).Draw(t, "headers")
		data, err := wire.AppendWorkerCall(nil, &wire.WorkerCall{U: c.Name, Function: c.Function, Args: c.Args, Kwargs: c.Kwargs, Locs: c.Locs, Headers: headers})
		if err != nil {
			t.Fatal(err)
		}
		var got struct {
			Role, U, Command string
			Args             []codec.Value
			Kwargs           map[string]codec.Value
			Results          map[string]any
			Locs             []string
			Headers          map[string]string
		}
		if err := json.Unmarshal(data, &got); err != nil {
			t.Fatalf("%v: %s", err, data)
		}
		if got.Role != "internal-rpc" || got.U != c.Name || got.Command != c.Function || got.Results == nil || len(got.Results) > 0 {
			t.Fatalf("%+v in %s", got, data)
		}
		for _, diff := range []string{
			cmp.Diff(c.Args, got.Args, equal), cmp.Diff(c.Kwargs, got.Kwargs, equal),
			cmp.Diff(c.Locs, got.Locs, equal), cmp.Diff(headers, got.Headers, equal),
		} {
			if diff != "" {
				t.Fatalf("(-want +got):\n%s\nin %s", diff, data)
			}
		}
	})
}

func TestNoticeResponseVectors(t *testing.T) {
	eachVector(t, "worker_response.json", func(t *testing.T, v vector) {
		in := load[struct {
			U     string          `json:"u"`
			R     string          `json:"r"`
			Error *wire.JSONError `json:"error"`
		}](t, v.Decoded)
		checkMessage(t, string(v.Message), string(wire.AppendNoticeResponse(nil, in.U, in.R, in.Error.Decoded())))
	})
}

func FuzzDecodeWorkerNotice(f *testing.F) {
	seed(f, "worker_server.json")
	f.Fuzz(func(t *testing.T, data []byte) {
		n, err := wire.DecodeWorkerNotice(data)
		if err != nil {
			checkRejection(t, err)
			return
		}
		if n.U == "" || n.What != wire.NoticeHello && n.What != wire.NoticeGoodbye && n.What != wire.NoticeStatus || len(n.Offers) > 2048 {
			t.Fatalf("accepted %s", data)
		}
		for _, o := range n.Offers {
			if o.Function == "" || len(o.Locs) > 64 || o.MaxConcurrent < 0 {
				t.Fatalf("accepted %+v in %s", o, data)
			}
		}
		if response := wire.AppendNoticeResponse(nil, n.U, wire.NoticeAdded, nil); !json.Valid(response) {
			t.Fatalf("responded with %s", response)
		}
	})
}

// The fast path must agree with the slow path, which an unknown field forces.
func FuzzDecodeWorkerResponse(f *testing.F) {
	seed(f, "worker_answer.json")
	f.Fuzz(func(t *testing.T, data []byte) {
		before := bytes.Clone(data)
		a, err := wire.DecodeWorkerResponse(data)
		if !bytes.Equal(before, data) {
			t.Fatal("decoding changed the message")
		}
		if err != nil {
			checkRejection(t, err)
			return
		}
		if a.U == "" || len(a.U) > wire.MaxID || !validText(a.Value.Bytes()) {
			t.Fatalf("accepted %s", data)
		}
		open := bytes.IndexByte(data, '{') + 1
		comma := ","
		if rest := bytes.TrimLeft(data[open:], " \t\r\n"); rest[0] == '}' {
			comma = ""
		}
		slow := fmt.Appendf(nil, `{"unknown":0%s%s`, comma, data[open:])
		b, err := wire.DecodeWorkerResponse(slow)
		if diff := cmp.Diff(a, b, equal); diff != "" || err != nil {
			t.Fatalf("%v (-fast +slow):\n%s", err, diff)
		}
	})
}
