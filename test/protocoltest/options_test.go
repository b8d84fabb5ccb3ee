package protocoltest_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestCommandOptions checks that a client in any language can set command options and see which
// optional commands failed.
func TestCommandOptions(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	for _, shard := range []string{"shard=0", "shard=1"} {
		testkit.Must(t, s.Register("search", func(ctx context.Context, q string) (string, error) {
			locs := mpreg.InfoFromContext(ctx).Locs
			if q == "none in 1" && locs[0] == "shard=1" {
				return "", errors.New("the index is broken")
			}
			return locs[0], nil
		}, shard))
	}
	ws := testkit.Dial(t, s.URL(), websocket.Dialer{})
	strict := func(cmds string) string {
		return strings.Replace(testkit.Request(cmds), `"u"`, `"refs":"strict","u"`, 1)
	}
	if got := ws.Results(strict(`{"name":"id","fun":"echo","args":[{"id":7}]},` +
		`{"name":"hits","fun":"search","args":["go"],"at_each":["shard=*"],"require_shards":1,"refs":{"/key":["id","id"]},"prefer":["zone=a"]}`)); got != `{"hits":["shard=0","shard=1"]}` {
		t.Errorf("got %s, want the hits of both shards", got)
	}
	ws.Send(strict(`{"name":"hits","fun":"search","args":["none in 1"],"at_each":["shard=1","shard=0"],"optional":{"after_ms":60000,"fallback":"?"}}`))
	answer := ws.Next()
	for _, part := range []string{`"r":{"hits":["?","shard=0"]},"error":null`, `"left_out":[{"name":"hits","loc":"shard=1","error":{"code":1003,"message":"the index is broken"`} {
		if !strings.Contains(answer, part) {
			t.Errorf("no %s in %s", part, answer)
		}
	}
	for _, cmd := range []string{
		`{"name":"e","fun":"echo","args":[1],"optional":{"fallback":2}}`, `{"name":"e","fun":"search","args":["go"],"at_each":["shard=0"]}`,
	} {
		ws.Send(strings.Replace(strict(cmd), `"u"`, `"stream":true,"u"`, 1))
		if e := ws.Receive().Error; e == nil || e.Code != int(mpreg.InvalidRequest) || !strings.Contains(e.Message, "of a streamed request cannot be optional") {
			t.Errorf("a stream of %s: %+v", cmd, e)
		}
	}
	ws.Send(strict(`{"name":"hits","fun":"search","args":["go"],"shards":["shard=*"]}`))
	if e := ws.Receive().Error; e == nil || e.Code != int(mpreg.InvalidRequest) || !strings.Contains(e.Message, `"shards"`) {
		t.Errorf("an unknown member: %+v", e)
	}
}

// TestStrictModeHint follows the hint for command options in a request that refers to results by
// name. Adding "refs":"strict" alone would turn those references into literal strings.
func TestStrictModeHint(t *testing.T) {
	ws := testkit.Dial(t, nodetest.Serve(t, mpreg.Config{}).URL(), websocket.Dialer{})
	const byName = `"args":["first"]`
	request := testkit.Request(`{"name":"first","fun":"echo","args":[7]},{"name":"second","fun":"echo",` + byName + `,"key":"k"}`)
	ws.Send(request)
	e := ws.Receive().Error
	if e == nil || e.Code != int(mpreg.InvalidRequest) {
		t.Fatalf("got %+v, want invalid_request", e)
	}
	_, example, ok := strings.Cut(e.Message, "as in ")
	if !ok || !strings.Contains(e.Message, `"refs":"strict"`) || !strings.Contains(e.Message, "literal strings") {
		t.Fatalf("the hint does not explain how to keep references: %s", e.Message)
	}
	request = strings.NewReplacer(`"u"`, `"refs":"strict","u"`, byName, strings.Replace(example, "NAME", "first", 1)).Replace(request)
	if got, want := ws.Results(request), `{"second":7}`; got != want {
		t.Errorf("after following the hint: got %s, want %s", got, want)
	}
}
