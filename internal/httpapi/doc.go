// Package httpapi is a node's HTTP server: websocket upgrade, calls, OpenAPI and health
// checks.
package httpapi
