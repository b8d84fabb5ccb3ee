package main

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

var statusTime = time.Date(2030, time.March, 1, 12, 0, 0, 0, time.UTC)

func TestStatusText(t *testing.T) {
	const zeros = "node        n1\nuptime      0s\nlinks       0\nin flight   0\nfunctions   0\ngoroutines  0\n" +
		"cpu         0s so far, on 0 cores\nmemory      0 B\n"
	for name, test := range map[string]struct{ answer, want string }{
		"all": {
			`{"node":"n1","node_id":"01","cluster_id":"c\u001b1","url":"ws://h:1","state":"draining","uptime_seconds":3725.6,"links":4,"in_flight":2,
			"functions":7,"goroutines":31,"cpu_seconds":61.25,"cpus":4,"memory_bytes":52428800,
			"members":{"alive":3,"suspect":0,"dead":1,"left":2,"new":1},"seeds":[],"mood":"good"}`,
			`node        n1
id          01
cluster     c\x1b1
url         ws://h:1
state       draining
uptime      1h2m6s
links       4
in flight   2
functions   7
goroutines  31
cpu         1m1.25s so far, on 4 cores
memory      50.0 MiB
members     3 alive, 2 left, 1 dead
`,
		},
		"what is left of calls": {
			`{"node":"n1","ejected":["n2","n3"],"leases":{"count":3,"memory_bytes":1023,"disk_bytes":1610612736},"ignoring":{"train":2,"cl\u001b[2Jassify":1}}`,
			`node        n1
uptime      0s
links       0
in flight   0
functions   0
goroutines  0
cpu         0s so far, on 0 cores
memory      0 B
leases      3, 1023 B in memory, 1.5 GiB on disk
ejected     n2, n3
ignoring    cl\x1b[2Jassify: 1 still running after timeout or cancellation
ignoring    train: 2 still running after timeout or cancellation
`,
		},
		"leases in memory": {
			`{"node":"n1","leases":{"count":1,"memory_bytes":65536}}`,
			zeros + "leases      1, 64.0 KiB in memory\n",
		},
		"missing shards": {
			`{"node":"n1","missing_shards":21}`,
			zeros + "shards      21 missing from fan-outs since the node started\n",
		},
		"build and certificates": {
			`{"node":"n1","version":"v2.1.0","mpreg_version":"v0.3.0",
			"certificates":{"node":"2030-03-01T11:00:00+01:00","ca":"2030-03-11T12:00:00Z","client_ca":"2030-03-01T20:00:00Z"},
			"certificates_due":{"node":"2030-02-15T10:00:00Z","ca":"2030-02-25T12:00:00Z","client_ca":"2030-03-01T18:00:00Z"}}`,
			`node         n1
version      v2.1.0, with mpreg v0.3.0
uptime       0s
links        0
in flight    0
functions    0
goroutines   0
cpu          0s so far, on 0 cores
memory       0 B
certificate  expired 2h ago, at 2030-03-01 10:00 UTC
ca           expires in 10d, at 2030-03-11 12:00 UTC; due for renewal
client ca    expires in 8h, at 2030-03-01 20:00 UTC
`,
		},
		"the least": {
			`{"node":"n1"}`,
			zeros,
		},
	} {
		t.Run(name, func(t *testing.T) {
			var s status
			if err := json.Unmarshal([]byte(test.answer), &s); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(test.want, string(s.text(statusTime))); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestStatusWorkers(t *testing.T) {
	var s status
	const answer = `{"workers":[
		{"command":"python3 a.py","locs":["gpu"],"state":"running","pid":41,"memory_bytes":52428800,"cpu_seconds":61.25},
		{"command":"b\u001b","state":"restarting","restarts":3,"last_exit":"signal: killed (probably out of memory)","last_exit_at":"2030-03-01T11:59:48Z"}]}`
	if err := json.Unmarshal([]byte(answer), &s); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if err := s.workers(statusTime).Write(&out, false); err != nil {
		t.Fatal(err)
	}
	want := `WORKER             STATE       PID  MEMORY    CPU      RESTARTS  LAST EXIT
python3 a.py[gpu]  running     41   50.0 MiB  1m1.25s  0         -
b\x1b              restarting  -    -         -        3         12s ago: signal: killed (probably out of memory)
`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestStatusSeeds(t *testing.T) {
	var s status
	const answer = `{"seeds":[{"url":"ws://10.0.0.1:6747","node":"n1"},
		{"url":"dns+ws://nodes:6747","error":"looking up nodes: no such host, and what a resolver has to say besides","next_attempt_ms":1234.5}]}`
	if err := json.Unmarshal([]byte(answer), &s); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if err := s.seeds().Write(&out, false); err != nil {
		t.Fatal(err)
	}
	want := `SEED                 NODE  NEXT    ERROR
ws://10.0.0.1:6747   n1    -       -
dns+ws://nodes:6747  -     1.235s  looking up nodes: no such host, and what a resolver has to say besides
`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestStatus(t *testing.T) {
	url := startNode(t, functions)
	got := execute(t.Context(), "", "status", "--url", url)
	for _, want := range []string{"node        node-1\n", "url         " + url + "\n", "state       running\n", "functions   7\n", "\nversion     "} {
		if got.status != exitOK || !strings.Contains(got.out, want) {
			t.Errorf("%+v, want a line %q", got, want)
		}
	}
	got = execute(t.Context(), "", "status", "--url", url, "-o", "json")
	if got.status != exitOK || !strings.HasPrefix(got.out, "{\n  \"node\": \"node-1\",\n") || !json.Valid([]byte(got.out)) {
		t.Errorf("in JSON: %+v", got)
	}
}
