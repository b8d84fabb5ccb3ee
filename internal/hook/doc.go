// Package hook declares the callbacks through which the engine reaches application code.
package hook
