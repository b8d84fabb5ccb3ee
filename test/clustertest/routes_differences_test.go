package clustertest_test

// allowedRouteDifferences lists the programs whose outcome depends on the route, with the outcome for each
// class of routes; ^routes stands for all other routes. Keep the list in step with
// "Local and remote calls" in docs/reference/guarantees.md.
var allowedRouteDifferences = map[string]map[routeSet]string{
	// A connection carries an error's code and the registered errors in its chain, but not the chain itself.
	"unregistered sentinel":    matchesOnlyInProcess("failed/yes"),
	"fs.ErrNotExist":           matchesOnlyInProcess("failed/yes"),
	"io.EOF":                   matchesOnlyInProcess("failed/yes"),
	"context.DeadlineExceeded": matchesOnlyInProcess("failed/yes"),
	"context.Canceled":         matchesOnlyInProcess("failed/yes"),
	"os.ErrDeadlineExceeded":   matchesOnlyInProcess("failed/yes"),
	"inner code":               matchesOnlyInProcess("internal/yes"),
	"joined codes":             matchesOnlyInProcess("invalid_argument/yes"),

	// Details are encoded only for a connection, and a node that forwards a call adds a detail.
	"types of details": {
		viaSameProcess: "int, []string, time.Duration, []uint8, float64, clustertest_test.routeStockError",
		viaConnection:  "int64, []interface {}, int64, string, float64, map[string]interface {}",
	},
	"keys of details": {
		viaHop:  "[hop own]",
		^viaHop: "[own]",
	},

	// In the same process, the function's context derives from the caller's.
	"context value": {
		viaSameProcess: `"tenant"`,
		viaConnection:  "<nil>",
	},
	"cancellation cause": {
		viaSameProcess: "has the caller's cause: true",
		viaConnection:  "has the caller's cause: false",
	},

	// A node's own client has no identity, and a forwarded identity is not that of a worker.
	"Identity.Name and Claims": {
		viaOwn | viaOwnHop:    `"name= claims=map[]"`,
		^(viaOwn | viaOwnHop): `"name=billing claims=map[team:finance]"`,
	},
	"Identity.Worker": {
		viaSocket | viaNested | viaClientFor: "true",
		viaOwn | viaHop:                      "false",
	},

	// The peer is the last sender of the call, and the request's ID comes from the client.
	"Info.Peer": {
		viaOwn | viaNested: `""`,
		viaClientFor:       `"192.0.2.1"`, // httptest.NewRequest sets this address.
		viaSocket:          `"client"`,
		viaHop:             `"node-1"`,
	},
	"Info.Request": {
		viaSocket | viaSocketHop:    `"a number"`,
		^(viaSocket | viaSocketHop): `"a local ID"`,
	},

	// MaxMessageBytes applies to connections, and to the arguments and results of ClientFor.
	"large argument": {
		viaOwn | viaNested:           "2097152",
		viaClientFor | viaConnection: "resource_exhausted/no",
	},
	"large result": {
		viaOwn | viaNested:           "2097152",
		viaClientFor | viaConnection: "resource_exhausted/yes",
	},
	"large item": {
		viaSameProcess: "1 received, ok",
		viaConnection:  "0 received, resource_exhausted/yes",
	},

	// A Value is already encoded, so only a connection copies its bytes.
	"modified Value argument": {
		viaSameProcess: `"Xbc"`,
		viaConnection:  `"abc"`,
	},

	// Each connection on the route adds a flow control window.
	"producer runs ahead": {
		viaSameProcess:                "1 produced",
		viaConnection &^ viaSocketHop: "64 produced",
		viaSocketHop:                  "128 produced",
	},

	// MaxInFlightPerLink applies only to the connections of clients.
	"5000 concurrent calls": {
		viaSocket | viaSocketHop:    "map[ok:4096 resource_exhausted/no:904]",
		^(viaSocket | viaSocketHop): "map[ok:5000]",
	},

	// In the same process, the queue's rejection races with the caller's own timeout. Over a connection, the
	// rejection arrives too late.
	"timeout in the queue": {
		viaSameProcess: "deadline_exceeded/no" + orOutcome + "deadline_exceeded/maybe",
		viaConnection:  "deadline_exceeded/maybe",
	},

	// A node's own calls and nested calls are exempt from its entry authorizer.
	"header with an entry authorizer": {
		viaOwn | viaOwnHop | viaNested | viaNestedHop:             `"original"`,
		viaSocket | viaSocketHop | viaClientFor | viaClientForHop: `"rewritten"`,
	},
	"argument with an entry authorizer": {
		viaOwn | viaOwnHop | viaNested | viaNestedHop:             `"original"`,
		viaSocket | viaSocketHop | viaClientFor | viaClientForHop: `"rewritten"`,
	},
}

// orOutcome separates outcomes that are equally correct.
const orOutcome = " or "

// matchesOnlyInProcess describes a call that fails with status on every route, but whose error matches the
// target of errors.Is only in the same process.
func matchesOnlyInProcess(status string) map[routeSet]string {
	return map[routeSet]string{
		viaSameProcess: status + ", matches",
		viaConnection:  status + ", does not match",
	}
}
