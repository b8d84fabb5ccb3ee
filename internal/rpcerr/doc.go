// Package rpcerr defines the error type of the internal packages.
//
// [Error] mirrors mpreg.Error. This package builds it from function errors, contexts and wire
// messages, and classifies it for retries. [Export] converts it for the application, through the
// [Bridge] that package mpreg installs.
//
// The errors of mpreg.RegisterError travel as a code and details, which every node relays:
// [Error.Carrying] describes them where the function ran, and [Error.PublicCause] rebuilds them
// for the caller.
//
// Concurrent calls may share an Error, so only its creator may modify it. [Error.At] and the With
// methods leave their receiver unchanged.
package rpcerr
