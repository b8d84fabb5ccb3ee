// Package httpapi is a node's HTTP interface: websocket upgrades, the call API, the OpenAPI
// document and health probes.
//
// [Handler] routes requests and is safe for concurrent use. [Server] runs it on the node's own
// listener; its owner calls Serve once and then Stop.
package httpapi
