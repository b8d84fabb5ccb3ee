package shop

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestContract has a subtest for each change and kind of function.
func TestContract(t *testing.T) {
	for name, c := range changes {
		for _, kind := range []string{"generated", "plain"} {
			if kind == "plain" && c.onlyGenerated {
				continue
			}
			t.Run(name+"/"+kind, func(t *testing.T) {
				mpregtest.CheckContract(t, os.Getenv("CONTRACTS")+"/"+name+"-"+kind+".json", func(s *mpreg.Server) error {
					err := register(s)
					for _, f := range s.Functions() {
						if !slices.ContainsFunc(c.methods, func(method string) bool { return f.Name == kind+"."+method }) {
							s.Unregister(f.Name)
						}
					}
					return err
				})
			})
		}
	}
}

// TestServe prints the URL of a node, which runs until the input ends.
func TestServe(t *testing.T) {
	s, err := mpreg.NewServer(mpreg.Config{}, mpreg.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		t.Fatal(err)
	}
	if err := register(s); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	go func() {
		defer stop()
		if s.Ready(ctx) == nil {
			fmt.Println(s.URL())
			io.Copy(io.Discard, os.Stdin)
		}
	}()
	s.Serve(ctx)
}

// TestCall prints the outcomes of the calls, by change and by way of calling.
func TestCall(t *testing.T) {
	client := mpreg.NewClient(os.Getenv("URL"), mpreg.Timeout(time.Minute))
	defer client.Close()
	outcomes := make(map[string]string)
	for way, s := range map[string]stubs{
		"generated": generatedStubs(),
		"json":      plainStubs(client.With(mpreg.UseCodec(codec.JSON{}))),
		"cbor":      plainStubs(client.With(mpreg.UseCodec(codec.CBOR{}))),
	} {
		for name, c := range changes {
			value, err := c.call(mpreg.NewContext(t.Context(), client), s)
			if err != nil {
				value = "error: " + err.Error()
			}
			outcomes[name+"/"+way] = fmt.Sprint(value)
		}
	}
	json.NewEncoder(os.Stdout).Encode(outcomes)
}
