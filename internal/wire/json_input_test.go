package wire_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

func TestInputPullVectors(t *testing.T) {
	run(t, "pull.json", wire.DecodeInputPull,
		func(t *testing.T, data []byte) *wire.InputPull { return new(load[wire.InputPull](t, data)) },
		func(p *wire.InputPull) ([]byte, error) { return wire.AppendInputPull(nil, *p), nil })
}

func TestInputEndVectors(t *testing.T) {
	run(t, "input_end.json", wire.DecodeInputEnd,
		func(t *testing.T, data []byte) *wire.InputEnd { return new(load[wire.InputEnd](t, data)) },
		func(end *wire.InputEnd) ([]byte, error) { return wire.AppendInputEnd(nil, *end), nil })
}

func TestInputMessageVectors(t *testing.T) {
	decode := func(data []byte) (*wire.InputMessage, error) {
		item, err := wire.DecodeInputMessage(data)
		return &wire.InputMessage{U: wire.Sniff(data).U, Item: item}, err
	}
	want := func(t *testing.T, data []byte) *wire.InputMessage {
		in := load[struct{ U, Item string }](t, data)
		return &wire.InputMessage{U: in.U, Item: raw(in.Item)}
	}
	run(t, "input.json", decode, want, func(m *wire.InputMessage) ([]byte, error) { return wire.AppendInputMessage(nil, m) })
}

func TestInputMessageLimit(t *testing.T) {
	for attach, want := range map[bool]string{
		false: `{"role":"input","u":"w7","item":"AQI="}`,
		true:  withAttachments(`{"role":"input","u":"w7","item":null,"cbor":[["/item",3]]}`, "\x42\x01\x02"),
	} {
		m := &wire.InputMessage{U: "w7", Item: cborValue("420102"), Attach: attach, MaxBytes: int64(len(want))}
		if got, err := wire.AppendInputMessage([]byte("kept"), m); err != nil || string(got) != "kept"+want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
		m.MaxBytes--
		if _, err := wire.AppendInputMessage(nil, m); !errors.Is(err, rpcerr.ResourceExhausted) {
			t.Errorf("one byte above the limit: %v", err)
		}
	}
}

// Nothing could send the items for a request in a file or in an HTTP body.
func TestParsedRequestHasNoInput(t *testing.T) {
	_, err := wire.ParseRequest([]byte(`{"refs":"strict","cmds":[{"name":"a","fun":"f","args":[null],"input":0}]}`))
	if !errors.Is(err, rpcerr.InvalidRequest) || !strings.Contains(err.Error(), "WebSocket") {
		t.Errorf("got %v, want invalid_request and the text %q", err, "WebSocket")
	}
}

// The fast path for items must agree with the slow path, which an unknown field forces.
func FuzzInputMessages(f *testing.F) {
	for _, file := range []string{"pull.json", "input.json", "input_end.json"} {
		seed(f, file)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if p, err := wire.DecodeInputPull(data); err != nil {
			checkRejection(t, err)
		} else if p.U == "" || p.Bytes < 0 || p.Bytes > wire.MaxWindowBytes {
			t.Fatalf("accepted the pull %s", data)
		}
		if end, err := wire.DecodeInputEnd(data); err != nil {
			checkRejection(t, err)
		} else if end.U == "" || end.Items < 0 {
			t.Fatalf("accepted the end %s", data)
		}
		item, err := wire.DecodeInputMessage(data)
		if err != nil {
			checkRejection(t, err)
			return
		}
		slow, err := wire.DecodeInputMessage(bytes.Replace(data, []byte("{"), []byte(`{"new":0,`), 1))
		if err != nil || !bytes.Equal(slow.Bytes(), item.Bytes()) {
			t.Fatalf("%s has the item %s, and %s, %v on the slow path", data, item, slow, err)
		}
		if message, err := wire.AppendInputMessage(nil, &wire.InputMessage{U: "1", Item: item}); err != nil || !validText(message) {
			t.Fatalf("%v: %s", err, message)
		}
	})
}
