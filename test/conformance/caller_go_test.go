package conformance_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

func connectGoJSON(t *testing.T, e endpoint) sendFunc { return connectGo(t, e, codec.JSON{}) }

func connectGoCBOR(t *testing.T, e endpoint) sendFunc { return connectGo(t, e, codec.CBOR{}) }

func connectInProcess(_ *testing.T, e endpoint) sendFunc {
	return goCaller{e.node.Client().With(e.intercept()), codec.JSON{}}.send
}

// connectClientFor makes each request as an HTTP handler would for its sender.
func connectClientFor(_ *testing.T, e endpoint) sendFunc {
	intercept := e.intercept()
	return func(ctx context.Context, r request) response {
		client, err := clientFor(ctx, e)
		if err != nil {
			return response{Err: failureOf(err)}
		}
		// Only the context of the HTTP request ends the call.
		return goCaller{client.With(intercept), codec.JSON{}}.send(context.WithoutCancel(ctx), r)
	}
}

// intercept returns nil without interceptors, so that the other scenarios take the path that recycles memory.
func (e endpoint) intercept() mpreg.CallOption {
	if e.interceptors == nil {
		return nil
	}
	return mpreg.Intercept(e.interceptors...)
}

func clientFor(ctx context.Context, e endpoint) (*mpreg.Client, error) {
	r := httptest.NewRequestWithContext(ctx, http.MethodPost, "http://localhost/", http.NoBody)
	if e.token != "" {
		r.Header.Set("Authorization", "Bearer "+e.token)
	}
	if e.cert != "" {
		r.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{e.tls.Certificates[0].Leaf}}
	}
	return e.node.ClientFor(r)
}

func connectGo(t *testing.T, e endpoint, c codec.Codec) sendFunc {
	return goCaller{newGoClient(t, e, c), c}.send
}

func newGoClient(t *testing.T, e endpoint, c codec.Codec) *mpreg.Client {
	opts := []mpreg.ClientOption{mpreg.WithCodec(c), mpreg.WithoutDiscovery()}
	if e.interceptors != nil {
		opts = append(opts, mpreg.WithInterceptors(e.interceptors...))
	}
	if e.tls != nil {
		opts = append(opts, mpreg.WithTLS(e.tls), mpreg.WithToken(e.token))
	}
	if e.renewToken != nil {
		opts = append(opts, mpreg.WithTokenFunc(func(context.Context) (string, error) { return e.renewToken(), nil }))
	}
	if e.tokenFile != "" {
		token, err := mpreg.TokenFromFile(e.tokenFile)
		testkit.Must(t, err)
		opts = append(opts, token)
	}
	return nodetest.Connect(t, strings.Join(e.urls, ","), opts...)
}

// goClient returns a client like that of the cell's caller, for what a request cannot express.
func (c *cell) goClient() *mpreg.Client {
	e := c.endpoint(callerToken)
	client := e.node.Client()
	switch c.caller.name {
	case "go-json":
		client = newGoClient(c.T, e, codec.JSON{})
	case "go-cbor":
		client = newGoClient(c.T, e, codec.CBOR{})
	case "client-for":
		var err error
		client, err = clientFor(c.ctx, e)
		testkit.Must(c, err)
	}
	return client.With(mpreg.Timeout(testkit.Patience))
}

// A goCaller calls through an mpreg.Client.
type goCaller struct {
	client *mpreg.Client
	codec  codec.Codec
}

// options returns the call options of r, except its timeout.
func (r request) options() (opts []mpreg.CallOption) {
	for key, value := range r.headers {
		opts = append(opts, mpreg.Header(key, value))
	}
	if r.idempotent {
		opts = append(opts, mpreg.Idempotent())
	}
	if r.key != "" {
		opts = append(opts, mpreg.Key(r.key))
	}
	if r.hedge > 0 {
		opts = append(opts, mpreg.Hedge(r.hedge))
	}
	return opts
}

func (g goCaller) send(ctx context.Context, r request) response {
	client := g.client.With(mpreg.Timeout(r.timeout)).With(r.options()...)
	cmd, plain := r.plainCall()
	args := g.arguments(cmd)
	switch r.binary {
	case binaryBytes:
		args[0] = decode[[]byte](cmd.Args[0])
	case binaryFloats:
		args[0] = decode[[]float32](cmd.Args[0])
	}
	if r.input != nil {
		args = append(args, g.input(r.input))
	}
	switch {
	case r.onItem != nil:
		for item, err := range client.Stream(ctx, cmd.Fun, args...) {
			if err != nil {
				return response{Err: failureOf(err)}
			}
			r.onItem(encode(item))
		}
		return response{}
	case plain:
		value, err := client.Call(ctx, cmd.Fun, args...)
		if err != nil {
			return response{Err: failureOf(err)}
		}
		return resultOf(cmd, encode(value))
	}
	got, err := client.Do(ctx, g.graph(r))
	if err != nil {
		return response{Err: failureOf(err)}
	}
	resp := parseResults(encode(got.Results))
	for _, out := range got.LeftOut {
		resp.LeftOut = append(resp.LeftOut, leftOut{out.Command, out.Loc, failureOf(out.Err)})
	}
	resp.Shards = got.Shards
	return resp
}

func (g goCaller) graph(r request) *mpreg.Request {
	graph := mpreg.NewRequest()
	added := map[string]*mpreg.Command{}
	for _, cmd := range r.commands {
		c := graph.Add(cmd.Fun, g.arguments(cmd)...).Named(cmd.Name)
		for place, ref := range cmd.Refs {
			var steps []any
			for _, step := range ref[1:] {
				steps = append(steps, step)
			}
			from := added[ref[0]].Field(steps...)
			if slices.Contains(cmd.ForEach, place) {
				from = from.Each()
			}
			for _, step := range cmd.ItemPaths[place] {
				from = from.Field(step)
			}
			if key, isLoc := strings.CutPrefix(place, "/at/"); isLoc {
				c.AtResult(key, from)
			} else {
				c.Put(place, from)
			}
		}
		for _, name := range cmd.After {
			c.After(added[name])
		}
		if cmd.AtEach != nil {
			c.AtEach(cmd.AtEach...)
		}
		if cmd.RequireShards > 0 {
			c.RequireShards(cmd.RequireShards)
		}
		if cmd.Key != "" {
			c.Key(cmd.Key)
		}
		if o := cmd.Optional; o != nil {
			c.Optional(time.Duration(o.AfterMS)*time.Millisecond, g.value(o.Fallback))
		}
		added[cmd.Name] = c
	}
	return graph
}

func (g goCaller) arguments(cmd command) []any {
	args := make([]any, 0, len(cmd.Args)+1)
	for _, arg := range cmd.Args {
		args = append(args, g.value(arg))
	}
	if cmd.Kwargs == nil {
		return args
	}
	kwargs := mpreg.Kwargs{}
	for key, arg := range cmd.Kwargs {
		kwargs[key] = g.value(arg)
	}
	return append(args, kwargs)
}

// value converts JSON to the caller's codec. The client would send it unconverted.
func (g goCaller) value(data json.RawMessage) mpreg.Value {
	v, err := codec.Raw(codec.JSON{}, data).In(g.codec)
	if err != nil {
		panic(err)
	}
	return v
}

func decode[T any](data json.RawMessage) (v T) {
	if err := json.Unmarshal(data, &v); err != nil {
		panic(err)
	}
	return v
}

// failureOf converts an error to its form in the JSON protocol.
func failureOf(err error) *failure {
	e, ok := errors.AsType[*mpreg.Error](err)
	if !ok || errors.Is(e, context.Canceled) != (e.Code == mpreg.Canceled) {
		return &failure{Message: fmt.Sprintf("malformed error: %#v", err)}
	}
	d := details{"executed": e.Executed.String(), "command": e.Command, "function": e.Function, "node": e.Node}
	maps.Copy(d, e.Details)
	d[detailMatches] = matches(err)
	return &failure{e.Code, e.Message, d}
}
