// Command values encodes and decodes the specimens with the version of mpreg that it is built against.
//
//	values encode        prints the encoding of each specimen
//	values decode FILE   reads that output, and prints the names of those that arrive unchanged
package main

import (
	"encoding/json"
	"fmt"
	"os"

	"github.com/mpreg/mpreg/codec"

	"program/specimen"
)

// each calls visit for each specimen in each codec.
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
}

func encode() error {
	encoded := make(map[string][]byte)
	each(func(name string, s specimen.Specimen, c codec.Codec) {
		encoded[name], _ = c.Append(nil, s.Value) // without data, the specimen does not arrive
	})
	return json.NewEncoder(os.Stdout).Encode(encoded)
}

func decode(file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var encoded map[string][]byte
	if err := json.Unmarshal(text, &encoded); err != nil {
		return err
	}
	each(func(name string, s specimen.Specimen, c codec.Codec) {
		if s.Arrives(func(dst any) error { return c.Decode(encoded[name], dst) }) == nil {
			fmt.Println(name)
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
