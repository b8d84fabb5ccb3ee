// Package rpcerr is the engine's error type, and classifies failures for retries.
package rpcerr
