package invoke

import (
	"slices"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/generated"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// checkGenerated refuses a call if only one side has generated code and the other would lose something, if their versions of it
// conflict, or if the caller may not see its hidden fields. It runs before interceptors, which may answer from a cache.
func (c *Call) checkGenerated() *rpcerr.Error {
	m, description := c.fn.Typed.Method(), c.cmd.Method
	if m == nil {
		if generated.DemandsGenerated(description) {
			return rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo,
				"the caller's generated code sends hidden fields or expects changes to arguments, which this provider would drop; "+
					"register it with the same generated code")
		}
		return nil
	}
	headers := c.job.Request.Headers
	if m.RefusesOutdated && c.job.IsOutdated(c.cmd) || headers["mpreg.call.output"]+headers["mpreg.call.bare"] != "" {
		return rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo,
			"the caller or a node on its way runs the previous release, whose generated code may use other forms; see docs/UPGRADING.md")
	}
	if m.Hidden && !c.job.Trusts(c.cmd) && !c.grantsHiddenFields() {
		return rpcerr.New(rpcerr.PermissionDenied, rpcerr.ExecutedNo,
			"the function carries fields that JSON hides, so it serves only nodes that have its generated code; "+
				"give other callers a method without those fields, or, to let them read and overwrite the fields, list %q without a wildcard in the access file, or register it with mpreg.GrantHiddenFields", m.Name)
	}
	if conflict := m.ConflictWith(description); conflict != "" {
		return rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo, "the provider has another version of the method: %s", conflict)
	}
	return nil
}

func (c *Call) grantsHiddenFields() bool {
	name := c.job.Origin.Identity.Name
	return slices.Contains(c.fn.Grantees, "*") || name != "" && slices.Contains(c.fn.Grantees, name)
}

// Changes returns what the attempt on this node with that result has changed in the arguments; see [wire.Response.Changes].
func (c *Call) Changes(result codec.Value) string { return c.changes.Of(result.Bytes()) }
