// Package clientconn keeps a client connected to a cluster, and retries its requests.
package clientconn
