// Package admission admits or rejects requests, and runs them on pooled goroutines.
package admission
