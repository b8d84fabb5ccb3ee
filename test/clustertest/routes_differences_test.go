package clustertest_test

// allowedRouteDifferences lists the programs whose outcome depends on the route, with the outcome for each
// class of routes; ^routes stands for all other routes. Keep the list in step with
// "Local and remote calls" in docs/reference/guarantees.md.
var allowedRouteDifferences = map[string]map[routeSet]string{
	// A node that forwards a call adds a detail.
	"keys of details": {
		viaHop:  "[hop own]",
		^viaHop: "[own]",
	},

	// In the same process, the function's context ends with the caller's.
	"cancellation cause": {
		viaSameProcess: "has the caller's cause: true",
		viaConnection:  "has the caller's cause: false",
	},

	// A node's own client has no identity.
	"Identity.Name and Claims": {
		viaOwn | viaOwnHop:    `"name= claims=map[]"`,
		^(viaOwn | viaOwnHop): `"name=billing claims=map[team:finance]"`,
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
