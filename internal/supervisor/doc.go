// Package supervisor starts worker processes and authenticates them.
package supervisor
