// Package engine executes requests.
package engine
