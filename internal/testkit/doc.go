// Package testkit provides helpers for tests that run nodes. Only tests import it.
//
// It includes nodes that stop when their test ends ([Serve], [Trio]), an in-memory network for
// synctest bubbles ([Network]), a raw websocket client that is independent of this library
// ([Dial]), a scripted worker ([Worker]), a log recorder ([Journal]), waits with a timeout ([Eventually], [Within]), and
// interpreters for the SDKs ([Python], [NodeJS]). The helpers that find an interpreter or
// another tool skip their test under -short.
//
// The helpers fail the test on error.
package testkit
