package wire_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// renewal is a decoded RENEW frame.
type renewal struct {
	Token wire.Token
	For   time.Duration
}

func decodeRenew(_ wire.FrameHeader, body []byte) (renewal, error) {
	token, more, err := wire.DecodeRenew(body)
	return renewal{token, more}, err
}

func writeRenew(f *wire.Frame, _ wire.FrameHeader, r renewal) error {
	f.Renew(r.Token, r.For)
	return nil
}

func TestRenewVectors(t *testing.T) {
	type renew struct {
		Token hexBytes `json:"token"`
		ForUS int64    `json:"for_us"`
	}
	runFrames(t, "frame_renew.json", decodeRenew, func(t *testing.T, data []byte) renewal {
		in := load[renew](t, data)
		return renewal{wire.Token(in.Token), time.Duration(in.ForUS) * time.Microsecond}
	}, writeRenew)
}

func decodeRelease(_ wire.FrameHeader, body []byte) (wire.Token, error) {
	return wire.DecodeRelease(body)
}

func writeRelease(f *wire.Frame, _ wire.FrameHeader, t wire.Token) error {
	f.Release(t)
	return nil
}

func TestReleaseVectors(t *testing.T) {
	type release struct {
		Token hexBytes `json:"token"`
	}
	runFrames(t, "frame_release.json", decodeRelease,
		func(t *testing.T, data []byte) wire.Token { return wire.Token(load[release](t, data).Token) }, writeRelease)
}

// An expired or tiny duration is rounded up, so a renewal never ends a lease by itself.
func TestRenewRounds(t *testing.T) {
	for given, want := range map[time.Duration]time.Duration{
		-time.Second: time.Microsecond, 0: time.Microsecond, 1: time.Microsecond,
		1499: time.Microsecond, 1500: 2 * time.Microsecond, time.Hour: time.Hour,
	} {
		var f wire.Frame
		f.Renew(wire.Token{1}, given)
		h, body := split(t, frameBytes(&f))
		if got, err := decodeRenew(h, body); err != nil || got != (renewal{wire.Token{1}, want}) {
			t.Errorf("%v: got %+v, %v, want %v", given, got, err, want)
		}
	}
}

var someLease = &wire.Lease{Node: "01JD3", Token: wire.Token{1, 2, 3}, Size: 1 << 26}

// A lease is rejected wherever the receiver could not fetch it.
func TestMisplacedLeaseIsRejected(t *testing.T) {
	var f wire.Frame
	for name, err := range map[string]error{
		"an argument": f.Request(1, &wire.Request{Commands: []wire.Command{{Name: "f", Function: "f", Args: []codec.Value{someLease.Value()}}}}),
		"a keyword": f.Request(1, &wire.Request{Commands: []wire.Command{
			{Name: "f", Function: "f", Kwargs: map[string]codec.Value{"k": someLease.Value()}},
		}}),
		"an item": f.Item(1, someLease.Value(), 0),
	} {
		if e := wireError(t, err); !strings.Contains(e.Message, ": value is held by another node") || f.Size() != 0 {
			t.Errorf("%s: got %v; %d bytes are left", name, e, f.Size())
		}
	}
	_, err := wire.AppendResponse(nil, &wire.Response{U: "1", Results: []wire.Result{{Name: "a", Value: someLease.Value()}}}, 0)
	if e := wireError(t, err); e.Code != rpcerr.Internal || e.Command != "a" {
		t.Errorf("a result in JSON: got %v", e)
	}
}

// Every way of decoding a lease returns an explanatory error.
func TestLeaseCannotBeDecoded(t *testing.T) {
	v := someLease.Value()
	if got := wire.LeaseOf(v); got != someLease {
		t.Errorf("got %+v, want %v", got, someLease)
	}
	for _, v := range []codec.Value{{}, raw("1"), codec.Raw(missingCodec("lease"), nil)} {
		if got := wire.LeaseOf(v); got != nil {
			t.Errorf("%s of %s is taken for %+v", v.Bytes(), v.Codec().Name(), got)
		}
	}
	var x any
	_, inJSON := v.In(codec.JSON{})
	_, encoded := v.Codec().Append(nil, 1)
	for what, err := range map[string]error{"Decode": v.Decode(&x), "In": inJSON, "Append": encoded} {
		if err == nil || !strings.Contains(err.Error(), "must be fetched first") {
			t.Errorf("%s: got %v, want the text %q", what, err, "must be fetched first")
		}
	}
}

// An execution report shows the location of a leased result instead of failing.
func TestLevelsShowLeases(t *testing.T) {
	report := &wire.Response{U: "1", Intermediate: []wire.Level{
		{Index: 0, Results: wire.Results{"a": someLease.Value(), "b": raw("[1.0]")}},
		{Index: 1, Results: wire.Results{"c": (&wire.Lease{Node: "é\"", Size: 7}).Value()}},
	}}
	a, c := raw(`{"node":"01JD3","size":67108864}`), raw(`{"node":"é\"","size":7}`)
	want := []wire.Results{
		{"a": a, "b": raw("[1.0]")},
		{"a": a, "b": raw("[1.0]"), "c": c},
	}
	message, err := wire.AppendResponse(nil, report, 0)
	if err != nil {
		t.Fatal(err)
	}
	inJSON, err := wire.DecodeResponse(message)
	if err != nil {
		t.Fatal(err)
	}
	for way, got := range map[string]*wire.Response{"JSON": inJSON, "binary": responseThroughFrame(t, report)} {
		for i, level := range got.Intermediate {
			if diff := cmp.Diff(want[i], level.AccumulatedResults, equal); diff != "" {
				t.Errorf("%s, level %d (-want +got):\n%s", way, i, diff)
			}
		}
		if diff := cmp.Diff(wire.Results{"c": c}, got.Intermediate[1].Results, equal); diff != "" {
			t.Errorf("%s (-want +got):\n%s", way, diff)
		}
	}
}

// The limits of a call also apply to a fetch.
func TestFrameFetchLimits(t *testing.T) {
	long := strings.Repeat("é", wire.MaxName+1)
	for limit, r := range map[string]*wire.Request{
		"node_characters":        {Fetch: &wire.Fetch{Node: long}},
		"traceparent_characters": {Fetch: &wire.Fetch{}, Traceparent: long},
		"cluster_id_characters":  {Fetch: &wire.Fetch{}, ClusterID: long},
		"entries":                {Fetch: &wire.Fetch{Path: make([]string, wire.MaxEntries+1)}},
	} {
		_, _, err := throughFrame(t, 1, r)
		if e := wireError(t, err); e.Code != rpcerr.ResourceExhausted || e.Details["limit"] != limit {
			t.Errorf("%s: got %v, %v", limit, e, e.Details)
		}
	}
}

// A fetch is never mistaken for a call, or vice versa.
func TestFetchIsARequest(t *testing.T) {
	r := &wire.Request{Fetch: &wire.Fetch{Node: "01JD3", Token: wire.Token{1}}, Node: "elsewhere"}
	h, got, err := throughFrame(t, 9, r)
	if err != nil {
		t.Fatal(err)
	}
	want := &wire.Request{U: "9", Fetch: r.Fetch}
	if diff := cmp.Diff(want, got, equal); diff != "" || h.Kind != wire.KindFetch || r.IsCall() || r.Node != "elsewhere" {
		t.Errorf("sent as %v (-want +got):\n%s", h.Kind, diff)
	}
	_, err = wire.DecodeFrameRequest(wire.FrameHeader{Kind: wire.KindItem, ID: 1}, nil, nil)
	if e, ok := errors.AsType[*rpcerr.Error](err); !ok || e.Message != "expected a request frame, got ITEM" {
		t.Errorf("got %v, want Message %q", err, "expected a request frame, got ITEM")
	}
}
