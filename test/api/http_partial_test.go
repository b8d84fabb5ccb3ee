package mpreg_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

const (
	completeRun = `{"refs":"strict","cmds":[{"name":"n","fun":"size","at_each":["shard=a*"],"require_shards":1}]}`
	partialRun  = `{"refs":"strict","cmds":[{"name":"n","fun":"size","at_each":["shard=*","spare=*"],"optional":{"fallback":0}}]}`
)

// serveShards starts a node whose function "size" works at one shard and fails at another.
func serveShards(t *testing.T, cfg mpreg.Config) *mpreg.Server {
	cfg.Name = "one"
	s := nodetest.NewServer(t, cfg)
	testkit.Must(t, s.Register("size", func(ctx context.Context) (int, error) {
		if mpreg.InfoFromContext(ctx).Shard != "shard=a" {
			return 0, errors.New("disk error")
		}
		return 7, nil
	}, "shard=a", "shard=é"))
	testkit.Must(t, s.Register("zeros", func(n int) []int { return make([]int, n) }))
	nodetest.Run(t, s)
	return s
}

// mapOver returns a request that calls a function once for each of n zeros.
func mapOver(n, function string) string {
	return `{"refs":"strict","cmds":[{"name":"l","fun":"zeros","args":[` + n + `]},{"name":"m","fun":"` + function +
		`","args":[null],"refs":{"/args/0":["l"]},"for_each":["/args/0"],"optional":{"fallback":0}}]}`
}

func TestRunByHTTPReportsPartialAnswers(t *testing.T) {
	s := serveShards(t, mpreg.Config{AllowedOrigins: []string{"https://app.example"}})
	const header = `{"count":2,"commands":{"n":["spare=*","shard=\u00e9"]}}`
	for _, row := range []struct{ path, request, header, body string }{
		{"/run", completeRun, "", `{"n":[7]}`},
		{"/run", partialRun, header, `{"n":[7,0]}`},
		{"/call/size?each=shard=a*&require_shards=1", "", "", `[7]`},
		{"/run?envelope=false", partialRun, header, `{"n":[7,0]}`},
		{"/run?envelope", `{"cmds":[{"name":"a","fun":"echo","args":[1.0]}]}`, "", `{"results":{"a":1.0},"left_out":[],"shards":{}}`},
		{"/run?envelope=true", completeRun, "", `{"results":{"n":[7]},"left_out":[],"shards":{"n":["shard=a"]}}`},
		{"/run?envelope=true", partialRun, header, `{"results":{"n":[7,0]},"left_out":[` +
			`{"name":"n","loc":"spare=*","error":{"code":1012,"name":"unavailable","message":"no node provides function \"size\" with a loc matching \"spare=*\"",` +
			`"details":{"command":"n","executed":"no","function":"size","no_provider":true,"node":"one"}}},` +
			`{"name":"n","loc":"shard=é","error":{"code":1003,"name":"failed","message":"disk error",` +
			`"details":{"command":"n[shard=é]","executed":"yes","function":"size","node":"one"}}}],"shards":{"n":["shard=a","shard=é"]}}`},
	} {
		response, err := post(t, t.Context(), s.URL(), row.path, row.request, "Origin", "https://app.example")
		testkit.Must(t, err)
		body, err := io.ReadAll(response.Body)
		testkit.Must(t, errors.Join(err, response.Body.Close()))
		values := response.Header.Values("Mpreg-Left-Out")
		if strings.Join(values, "") != row.header || row.header == "" && values != nil || string(body) != row.body+"\n" {
			t.Errorf("%s %s:\n got %q %s\nwant %q %s", row.path, row.request, values, body, row.header, row.body)
		}
		if exposed := response.Header.Get("Access-Control-Expose-Headers"); exposed != "Retry-After, Mpreg-Left-Out, WWW-Authenticate, Accept-Encoding" {
			t.Errorf("exposed headers: %s", exposed)
		}
	}
}

func TestEnvelopeHasLevelsAndSummary(t *testing.T) {
	s := serveShards(t, mpreg.Config{})
	for field, member := range map[string]string{"return_intermediate_results": "levels", "include_execution_summary": "summary"} {
		got := posted(t, s.URL(), "/run?envelope", `{"`+field+`":true,`+partialRun[1:])
		var members map[string]json.RawMessage
		testkit.Must(t, json.Unmarshal([]byte(got.Body), &members))
		want := slices.Sorted(slices.Values([]string{"results", "left_out", "shards", member}))
		if !slices.Equal(slices.Sorted(maps.Keys(members)), want) || string(members["results"]) != `{"n":[7,0]}` {
			t.Errorf("%s: %s", field, got.Body)
		}
	}
}

func TestFanOutStatusByHTTP(t *testing.T) {
	small, s := serveShards(t, mpreg.Config{MaxMessageBytes: 64 << 10}), serveShards(t, mpreg.Config{})
	for _, row := range []struct {
		node          *mpreg.Server
		path, request string
		status        int
		says          string
	}{
		{s, "/run?envelope=maybe", completeRun, 400, `invalid envelope value \"maybe\"`},
		{s, "/call/echo?envelope", "1", 400, "envelope applies only to POST /run"},
		{s, "/call/size?each=shard=a*&require_shards=1", "", 200, "[7]"},
		{s, "/call/size?require_shards=2&each=shard=a*", "", 503, `"required_shards":2`},
		{s, "/call/size?each=shard=a*&require_shards=0", "", 400, "use the number of all shards"},
		{s, "/call/size?require_shards=1", "", 400, "applies only to /call with each"},
		{s, "/run?require_shards=1", completeRun, 400, "applies only to /call with each"},
		{s, "/run", strings.Replace(completeRun, ":1}", ":2}", 1), 503, `"required_shards":2`},
		{s, "/run", strings.Replace(mapOver("250001", "echo"), `,"optional":{"fallback":0}`, "", 1), 413, `"limit":"elements"`},
		{small, "/run", mapOver("1000", "missing"), 200, `{"m":[0,0,`},
		{small, "/run?envelope", mapOver("1000", "missing"), 413, `"executed":"yes","limit":"message_bytes"`},
	} {
		if got := posted(t, row.node.URL(), row.path, row.request); got.Status != row.status || !strings.Contains(got.Body, row.says) {
			t.Errorf("%s %s: got %d %.300s, want %d with %s", row.path, row.request, got.Status, got.Body, row.status, row.says)
		}
	}
}

// TestOpenAPIDescribesPartialAnswers validates real requests and envelopes against the document.
func TestOpenAPIDescribesPartialAnswers(t *testing.T) {
	s := serveShards(t, mpreg.Config{})
	type content map[string]struct{ Schema *jsonschema.Schema }
	var document struct {
		Paths map[string]struct {
			Post struct {
				Parameters  []struct{ Name string }
				RequestBody struct{ Content content }
				Responses   map[string]struct{ Headers map[string]any }
			}
		}
		Components struct{ Schemas map[string]*jsonschema.Schema }
	}
	testkit.Must(t, json.NewDecoder(get(t, s.HTTP(), "/openapi.json").Body).Decode(&document))
	run := document.Paths["/run"].Post
	if run.Responses["200"].Headers["Mpreg-Left-Out"] == nil || run.Parameters[len(run.Parameters)-1].Name != "envelope" {
		t.Errorf("the header or the parameter is not described: %+v", run)
	}
	validate := func(schema *jsonschema.Schema, text string) error {
		resolved, err := schema.Resolve(nil)
		testkit.Must(t, err)
		var value any
		testkit.Must(t, json.Unmarshal([]byte(text), &value))
		return resolved.Validate(value)
	}
	for _, request := range []string{completeRun, partialRun, mapOver("2", "missing")} {
		testkit.Must(t, validate(run.RequestBody.Content["application/json"].Schema, request))
		got := posted(t, s.URL(), "/run?envelope", request)
		if err := validate(document.Components.Schemas["Envelope"], got.Body); err != nil || got.Status != http.StatusOK {
			t.Errorf("%+v: got %v, want Status %v", got, err, http.StatusOK)
		}
	}
}
