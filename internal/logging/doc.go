// Package logging keeps log output from blocking or flooding a node.
//
// [Async] decouples callers from a stalled log writer, and a [Throttle] limits repeated messages to
// one per hour. Both are safe for concurrent use.
package logging
