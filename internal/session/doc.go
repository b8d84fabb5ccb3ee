// Package session serves the requests of one connection, or of an in-process client.
package session
