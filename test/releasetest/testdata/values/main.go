// Command values encodes and decodes the specimens with the version of mpreg that it is built against.
//
//	values encode        prints the encoding of each specimen
//	values decode FILE   reads that output, and prints the names of those that arrive unchanged
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"

	"program/specimen"
)

// each calls visit for each specimen in each codec, and for each pair in CBOR.
func each(visit func(name string, s specimen.Specimen, c codec.Codec)) {
	for seed := range uint64(2) {
		for _, s := range specimen.All(seed) {
			for _, c := range []codec.Codec{codec.JSON{}, codec.CBOR{}} {
				if !s.Type.Has("To", "Append") { // only Go 1.27 has those
					visit(fmt.Sprintf("%s/%s/%d", s, c.Name(), seed), s, c)
				}
			}
		}
	}
	for _, pair := range slices.Concat(specimen.Pairs(0)) {
		visit(pair.String(), specimen.Specimen{Value: pair.Value(), Want: pair.Value()}, codec.CBOR{})
	}
}

// An encoding is a value as a codec has written it, and as a client has sent it, possibly in another codec.
type encoding struct {
	Written, Sent []byte
	SentInJSON    bool
}

func encode() error {
	var sent mpreg.Value
	record := func(_ context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
		sent = inv.Args[0]
		return mpreg.Value{}, nil
	}
	intercept := func(mpreg.Invoker) mpreg.Invoker { return record }
	client := mpreg.NewClient("ws://127.0.0.1:1", mpreg.WithInterceptors(intercept)) // it never connects
	defer client.Close()
	encoded := make(map[string]encoding)
	each(func(name string, s specimen.Specimen, c codec.Codec) {
		var e encoding
		e.Written, _ = c.Append(nil, s.Value) // without data, the specimen does not arrive
		if _, err := client.With(mpreg.UseCodec(c)).Call(context.Background(), "f", s.Value); err == nil {
			e.Sent = sent.Bytes()
			e.SentInJSON = sent.Codec() == codec.JSON{}
		}
		encoded[name] = e
	})
	return json.NewEncoder(os.Stdout).Encode(encoded)
}

func decode(file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var encoded map[string]encoding
	if err := json.Unmarshal(text, &encoded); err != nil {
		return err
	}
	each(func(name string, s specimen.Specimen, c codec.Codec) {
		e := encoded[name]
		if s.Arrives(codec.Raw(c, e.Written).Decode) == nil {
			fmt.Println(name)
		}
		if e.SentInJSON {
			c = codec.JSON{}
		}
		if s.Arrives(codec.Raw(c, e.Sent).DecodeArgument) == nil {
			fmt.Println(name + "/sent")
		}
	})
	return nil
}

func main() {
	run := encode
	if os.Args[1] == "decode" {
		run = func() error { return decode(os.Args[2]) }
	}
	if err := run(); err != nil {
		panic(err)
	}
}
