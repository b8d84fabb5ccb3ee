package hook

// An Inspector answers questions about a node's cluster that the public API could answer only with a full listing.
type Inspector interface {
	// CatalogVersion returns a number that changes whenever a node's functions or state change.
	CatalogVersion() uint64
	// HasLost reports whether a registration whose name passes match is listed as lost in the node's activity.
	HasLost(match func(function string) bool) bool
	// VerifiesTokens reports whether the node verifies the token of every caller that sends one.
	VerifiesTokens() bool
}

// Inspect returns the Inspector of server, an *mpreg.Server. Package mpreg sets it for the health checks of mpreggrpc.
var Inspect func(server any) Inspector

// AdmissionOf returns the *admission.Controller of server, an *mpreg.Server. Package mpreg sets it for tests, which cannot
// give a node a hard memory limit through the public API. The result's type cannot be named here, because package
// admission depends on this one.
var AdmissionOf func(server any) any
