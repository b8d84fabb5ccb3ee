// Package testkit provides helpers for tests. Only tests import it.
//
// It includes an in-memory network for synctest bubbles ([Network]), a raw websocket client ([Dial]), a scripted
// worker ([Worker]), a log recorder ([Journal]), waits with a timeout ([Eventually], [Within]), and
// interpreters for the SDKs ([Python], [NodeJS]). The helpers that find an interpreter or
// another tool skip their test under -short.
//
// It imports nothing of the library, so the tests of any package can use it. Package nodetest runs nodes.
//
// [Main] hides the user's settings from a package's tests, and [WantError] checks the error of a call. The helpers fail
// the test on error.
package testkit
