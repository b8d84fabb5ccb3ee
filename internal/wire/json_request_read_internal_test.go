package wire

import (
	"bytes"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/codec"
)

// sameBytes compares values by their encoded bytes.
var sameBytes = cmp.Comparer(func(a, b codec.Value) bool { return bytes.Equal(a.Bytes(), b.Bytes()) })

func addRequestSeeds(f *testing.F) {
	for _, seed := range []string{
		`{"role":"rpc","u":"1","cmds":[{"name":"a","fun":"f","args":[1, 1.0 ,"x"],"kwargs":{"k":[]},"locs":["gpu"]}]}`,
		`{"u":"1","role":"rpc","refs":"explicit","return":["a"],"timeout_ms":1.5,"cmds":[{"name":"a","fun":"f","refs":{"/args/0":["b","c",0]}}]}`,
		`{"u":"1","cmds":[{"name":"a","fun":"f","name":"b"}]}`, `{"u":null,"cmds":[{"name":"a","args":null}]}`,
		`{"u":"1","Cmds":[],"cmds":[{"NAME":"a"}]}`, `{"u":"\u0031\ud800","cmds":[{"name":"\xff"}]}`,
		`{"u":"1","cmds":[{"kwargs":{"a":1,"\u0061":2}}],"node":"n","traceparent":"t"}`,
		`{"u":"1","headers":{"a":"b","c":null},"stream":true,"window":2.0,"events":false,"wait_for_route":null,"cmds":[{"name":"a","fun":"f"}]}`,
		`{"u":"1","cmds":[{"name":"a","fun":"a","refs":{"/args/0":["b"],"/a~1":["c\u0061",12,"k",0]}},{"refs":{"":["a",-0]}},{"refs":{"":["a",1e1],"x":[]}}]}`,
		`{"u":"1","headers":null,"window":"2","cmds":[{"name":"a","args":[]},{"args":[1,2,3,4],"refs":{}}]}`,
		`{"u":"1","refs":"strict","cmds":[{"name":"a","fun":"f","args":[null],"refs":{"/args/0":["b"]},"for_each":["/args/0"]}]}`,
		`{"u":"1","refs":"explicit","cmds":[{"name":"a","fun":"f","require_shards":2}]}`,
		`{"role":"rpc-response","u":"1","r":{"a":[1.0],"b":{}},"error":null}`,
		`{"role":"rpc-response","u":"1","r":{"a":1,"\u0061":2},"error":null}`,
		`{"role":"rpc-response","u":"1","r":null,"error":{"code":1001,"message":"m"}}`, ` {"u" : "1" , "r" : { } } `,
	} {
		f.Add([]byte(seed))
	}
}

// A node already knows the ID, and reuses an earlier call's buffer and strings. That must not change the result.
func FuzzReusedBuffer(f *testing.F) {
	addRequestSeeds(f)
	f.Fuzz(func(t *testing.T, data []byte) {
		buf, cache := new(RequestBuffer), new(DecodeCache)
		buf.TryDecodeJSON([]byte(`{"u":"0","cmds":[{"name":"a","fun":"g","args":[1,2],"locs":["x"]}]}`), "0", cache)
		got := buf.TryDecodeJSON(data, Sniff(data).U, cache)
		if got == nil || got.Input() != nil {
			return
		}
		want, err := DecodeRequest(data)
		if diff := cmp.Diff(want, got, sameBytes); err != nil || diff != "" {
			t.Errorf("%v (-new +reused):\n%s", err, diff)
		}
	})
}

// Typical client requests are decoded on the read loop.
func TestTryDecodeJSON(t *testing.T) {
	request, err := AppendRequest(nil, &Request{
		U: "1", Refs: RefsExplicit, Return: []string{"a"}, TimeoutMS: 3, Traceparent: "t", Node: "n",
		EndToEnd: EndToEnd{Headers: Headers{"k": "v"}}, Stream: true, Window: 3, Events: true, WaitForRoute: true,
		Commands: []Command{{
			Name: "a", Function: "f", Args: []codec.Value{codec.Raw(codec.JSON{}, []byte("1"))},
			Kwargs: map[string]codec.Value{"k": {}}, Locs: []string{"x"}, Refs: Refs{{Pointer: "/args/0", Command: "b"}},
		}},
	})
	if err != nil {
		t.Fatal(err)
	}
	if new(RequestBuffer).TryDecodeJSON(request, "1", new(DecodeCache)) == nil {
		t.Errorf("declined: %s", request)
	}
}
