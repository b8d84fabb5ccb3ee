package releasetest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// work offers a function at a node, has it called by another one, and withdraws it.
func work(t *testing.T, worker, client talk, loc string) {
	t.Helper()
	worker.say(`{"role":"server","u":"h1","server":{"what":"HELLO","cluster_id":"default-cluster","offers":[{"fun":"shout","locs":["gpu"],"idempotent":true,"doc":"shouts","max_concurrent":2}]}}`)
	worker.hear(`{"role":"server-response","u":"h1","r":"ADDED","error":null}`)

	call := func(u string) {
		client.say(`{"role":"rpc","u":"` + u + `","wait_for_route":true,"timeout_ms":60000,"headers":{"tenant":"blue"},` +
			`"cmds":[{"name":"s","fun":"shout","args":["hey"],"kwargs":{"n":2.0},"locs":["gpu","` + loc + `"]}]}`)
	}
	call("1")
	u := worker.called(`{"role":"internal-rpc","u":"?","command":"shout","args":["hey"],"kwargs":{"n":2.0},"results":{},"headers":{"tenant":"blue"}}`)
	worker.say(`{"role":"internal-answer","u":"` + u + `","answer":{"loud":"HEY"}}`)
	client.hear(`{"role":"rpc-response","u":"1","r":{"s":{"loud":"HEY"}},"error":null}`)

	call("2")
	u = worker.called(`{"role":"internal-rpc","u":"?","command":"shout"}`)
	worker.say(`{"role":"internal-answer","u":"` + u + `","error":{"code":2001,"message":"hoarse","details":{"tea":1}}}`)
	client.hear(`{"role":"rpc-response","u":"2","r":null,"error":{"code":2001,"message":"hoarse","details":{"executed":"yes","tea":1}}}`)

	call("3")
	u = worker.called(`{"role":"internal-rpc","u":"?","command":"shout"}`)
	client.say(`{"role":"cancel","u":"3"}`)
	client.hear(`{"role":"rpc-response","u":"3","r":null,"error":{"code":1008,"message":"?"}}`)
	worker.hear(`{"role":"cancel","u":"` + u + `"}`)

	worker.say(`{"role":"server","u":"h2","server":{"what":"GOODBYE"}}`)
	worker.hear(`{"role":"server-response","u":"h2","r":"GONE","error":null}`)
}

// called reads a call and returns its u.
func (c talk) called(want string) string {
	c.T.Helper()
	return c.hear(want)["u"].(string)
}

// TestWorkerPrograms: the released workers in Python and JavaScript work with a node of
// today, and are called through a released one.
func TestWorkerPrograms(t *testing.T) {
	eachRelease(t, func(t *testing.T, old, today *version) {
		a := serve(t, old, "old-node", settings{})
		b := serve(t, today, "new-node", settings{peers: []*node{a}})
		for _, row := range []struct {
			file, required   string
			probes           [][]string // the first that works runs the worker
			function, at, of string
			want             string
		}{
			{
				"worker.py", "MPREG_TEST_PYTHON",
				[][]string{{"/usr/bin/python3", "-B", "-c", "import websockets"}, {"python3", "-B", "-c", "import websockets"}},
				"survey", "python", `["to","be"]`, `{"mean": 2, "median": 2.0, "longest": ["to", "be"]}` + "\n",
			},
			{
				"worker.js", "MPREG_TEST_NODE",
				[][]string{
					{"node", "--no-warnings", "-e", `if (typeof WebSocket !== "function") require("ws")`},
					{"node", "--no-warnings", "--experimental-websocket", "-e", `if (typeof WebSocket !== "function") throw 1`},
				},
				"list", "node", `["to","be"]`, "\"to and be\"\n",
			},
		} {
			t.Run(row.file, func(t *testing.T) {
				command := interpreter(row.probes)
				if command == nil && os.Getenv(row.required) != "require" {
					t.Skip("nothing here runs it")
				}
				if command == nil {
					t.Fatalf("%s=require wants what runs it, and there is nothing", row.required)
				}
				command = append(command, filepath.Join(old.tree, "examples", "workers", row.file), b.url)
				worker := start(t, "", command[0], command[1:]...)
				if line := worker.line(); line != "ADDED" {
					t.Fatalf("it says %q", line)
				}
				s := script{t, old, a.url}
				for _, at := range []*node{b, a} {
					s.url = at.url
					if out, complaint, _ := s.command("", "call", "-o", "json", row.function, row.of, "--loc", row.at); out != row.want {
						t.Errorf("by %s: got %s%s, want %s", at.name, out, complaint, row.want)
					}
				}
			})
		}
		b.leave()
		a.leave()
	})
}

// interpreter returns the first command line that works, without what it ran.
func interpreter(probes [][]string) []string {
	for _, probe := range probes {
		if exec.Command(probe[0], probe[1:]...).Run() == nil {
			return probe[:len(probe)-2]
		}
	}
	return nil
}
