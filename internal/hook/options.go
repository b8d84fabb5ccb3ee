package hook

// Package mpreg sets these variables, so that other packages of the module can use server options that are not
// part of the public API. Their types cannot be named here, because package mpreg imports this one.
var (
	// AccessFileOptions returns the []mpreg.ServerOption that enforce an access file. Package access passes its guard.
	AccessFileOptions func(guard AccessRules) any

	// IgnoreEnvironment is an mpreg.ServerOption for the nodes of package mpregtest. The security settings in
	// the environment and in .env are meant for real nodes, and must not change the outcome of a test.
	IgnoreEnvironment any

	// InMemory is an mpreg.ClientOption for the clients of package mpregtest, whose connections never leave the process.
	InMemory any
)

// ExtensionKey is the context key that marks a request for mpreg.Server.ClientFor as one of mpreg's own routes. Unlike a
// handler of the application, such a route does not decide whom it serves.
type ExtensionKey struct{}
