// Package invoke holds the state of one call and invokes its function.
package invoke
