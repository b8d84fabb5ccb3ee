// Package worker runs functions in external worker processes.
package worker
