// Package quota bounds the concurrency and memory of one function or one client.
package quota
