package main

import (
	"testing"
	"time"

	"github.com/mpreg/mpreg"
)

func TestHint(t *testing.T) {
	const no, yes, maybe = mpreg.ExecutedNo, mpreg.ExecutedYes, mpreg.ExecutedMaybe
	const again, slow = "nothing was executed, so it is safe to retry", "increase --timeout"
	plain := target{URL: defaultURL()}
	hurried := target{URL: defaultURL(), Timeout: timeout(time.Second)}
	limit := func(name string) map[string]any { return map[string]any{"limit": name} }
	for _, test := range []struct {
		name   string
		target target
		graph  bool
		err    mpreg.Error
		want   string
	}{
		{"unknown function", plain, false, mpreg.Error{Code: mpreg.NotFound, Function: "f", Executed: no},
			"mpreg functions lists the available functions and their locs"},
		{"arguments don't fit a function with any name", plain, false, mpreg.Error{Code: mpreg.InvalidArgument, Function: "f'; reboot", Node: "n", Executed: no},
			`mpreg describe 'f'\''; reboot' shows its signature`},
		{"with flags", target{URL: "wss://h", credentials: credentials{CA: "my ca.pem", Token: "secret"}}, false, mpreg.Error{Code: mpreg.NotFound, Executed: no},
			"mpreg functions --url wss://h --token TOKEN --ca 'my ca.pem' lists the available functions and their locs"},
		{"unknown function of a node", target{URL: "wss://h", Node: "n"}, false, mpreg.Error{Code: mpreg.NotFound, Function: "f", Executed: no},
			"mpreg peers --url wss://h lists the nodes and their functions"},
		{"nothing to describe", plain, false, mpreg.Error{Code: mpreg.NotFound, Function: "mpreg.describe", Node: "n", Executed: yes},
			"mpreg functions lists the available functions and their locs"},
		{"a function found nothing", plain, false, mpreg.Error{Code: mpreg.NotFound, Node: "n", Executed: yes}, ""},
		{"arguments don't fit", plain, false, mpreg.Error{Code: mpreg.InvalidArgument, Function: "f", Node: "n", Executed: no},
			"mpreg describe f shows its signature"},
		{"no URL", plain, false, mpreg.Error{Code: mpreg.InvalidArgument, Function: "f", Executed: no},
			"check the URL (--url or MPREG_URL) and the token (--token or MPREG_TOKEN)"},
		{"a result has no such part", plain, true,
			mpreg.Error{Code: mpreg.InvalidArgument, Function: "f", Node: "n", Executed: no, Details: map[string]any{"reference": "a"}}, ""},
		{"a function does not like it", plain, false, mpreg.Error{Code: mpreg.InvalidArgument, Function: "f", Node: "n", Executed: yes}, ""},
		{"no key", plain, false, mpreg.Error{Code: mpreg.InvalidRequest, Executed: no, Message: `function "f" is sharded by key, and the call has none`},
			"select the shard with --key"},
		{"no loc", plain, false, mpreg.Error{Code: mpreg.InvalidRequest, Executed: no, Message: `function "f" is sharded by its locs, and`},
			"select the shard with --loc, or all with --each"},
		{"too slow", hurried, false, mpreg.Error{Code: mpreg.DeadlineExceeded, Executed: maybe}, slow},
		{"too slow to connect", hurried, false, mpreg.Error{Code: mpreg.DeadlineExceeded, Executed: no}, slow},
		{"a deadline that is not ours", plain, false, mpreg.Error{Code: mpreg.DeadlineExceeded, Executed: yes}, ""},
		{"the deadline of a call that the function made", hurried, false,
			mpreg.Error{Code: mpreg.DeadlineExceeded, Executed: yes, Details: map[string]any{"cause": map[string]any{}}}, ""},
		{"no token", plain, false, mpreg.Error{Code: mpreg.Unauthenticated, Executed: no}, "provide a token with --token-file, MPREG_TOKEN_FILE or MPREG_TOKEN"},
		{"wrong token", target{credentials: credentials{Token: "t", TokenFile: "f"}}, false, mpreg.Error{Code: mpreg.Unauthenticated, Executed: no},
			"check the token in --token or MPREG_TOKEN"},
		{"a JWT", target{credentials: credentials{Token: "eyJh.eyJi.c2ln"}}, false, mpreg.Error{Code: mpreg.Unauthenticated, Executed: no},
			"the node's log says why it rejected this JWT, such as its expiry, issuer or audience"},
		{"wrong token of a file", target{credentials: credentials{TokenFile: "my file"}}, false, mpreg.Error{Code: mpreg.Unauthenticated, Executed: no},
			"check the token in my file; if the node has an access file, it must list the output of mpreg token --hash 'my file'"},
		{"a function was refused", plain, false, mpreg.Error{Code: mpreg.Unauthenticated, Executed: yes}, ""},
		{"panic", plain, false, mpreg.Error{Code: mpreg.Internal, Node: "n", Executed: yes}, "see the log of node n for details"},
		{"fault before the function", plain, false, mpreg.Error{Code: mpreg.Internal, Node: "n", Executed: no}, "see the log of node n for details"},
		{"draining", plain, false, mpreg.Error{Code: mpreg.Unavailable, Node: "n", Executed: no}, again},
		{"draining, of a graph", plain, true, mpreg.Error{Code: mpreg.Unavailable, Node: "n", Executed: no}, again},
		{"no websocket there", plain, false, mpreg.Error{Code: mpreg.Unavailable, Executed: no}, ""},
		{"http of a TLS node", plain, false, mpreg.Error{Code: mpreg.Unavailable, Executed: no,
			Message: `no websocket there: HTTP 400 Bad Request: "Client sent an HTTP request to an HTTPS server."`}, "the node uses TLS; use a wss:// URL"},
		{"link lost", plain, false, mpreg.Error{Code: mpreg.Unavailable, Executed: maybe}, ""},
		{"busy", plain, false, mpreg.Error{Code: mpreg.ResourceExhausted, Executed: no, Details: limit("in_flight")}, again},
		{"busy function", plain, false, mpreg.Error{Code: mpreg.ResourceExhausted, Command: "f", Executed: no, Details: limit("max_concurrent")}, again},
		{"busy, and others may have run", plain, true,
			mpreg.Error{Code: mpreg.ResourceExhausted, Command: "f", Executed: no, Details: limit("max_concurrent")}, ""},
		{"message over the limit", plain, false, mpreg.Error{Code: mpreg.ResourceExhausted, Executed: no, Details: limit("message_bytes")}, ""},
		{"answer over the limit", plain, false, mpreg.Error{Code: mpreg.ResourceExhausted, Executed: yes, Details: limit("message_bytes")}, ""},
		{"failed", plain, false, mpreg.Error{Code: mpreg.Failed, Node: "n", Executed: yes}, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := &callFailure{err: &test.err, target: &test.target, graph: test.graph}
			if got := f.hint(&test.err); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
