package wire

import "github.com/mpreg/mpreg/internal/rpcerr"

// constraintKeys are the fields with which clients of the original Python mpreg restrict
// where a command runs.
var constraintKeys = [][]byte{[]byte(`"target_cluster"`), []byte(`"version_constraint"`), []byte(`"function_id"`)}

// applyConstraints applies the constraints in data, from which r was decoded. A command's
// target cluster becomes the request's ClusterID, which the node checks. Unsupported
// constraints are errors, because ignoring them could run the wrong function.
func (r *Request) applyConstraints(data []byte) error {
	if !mayHaveKey(data, constraintKeys) {
		return nil
	}
	var m struct {
		Commands []struct {
			Cluster  string `json:"target_cluster"`
			Version  string `json:"version_constraint"`
			Function string `json:"function_id"`
		} `json:"cmds"`
	}
	if err := decode(data, &m); err != nil {
		return err
	}
	for i, c := range m.Commands {
		reject := func(code rpcerr.Code, format string, args ...any) error {
			return r.Commands[i].notExecuted(errorf(code, format, args...))
		}
		switch {
		case c.Version != "":
			return reject(rpcerr.InvalidRequest, `"version_constraint" is not supported: remove it and select a version with "locs"`)
		case c.Function != "":
			return reject(rpcerr.InvalidRequest, `"function_id" is not supported: remove it and name the function in "fun"`)
		case c.Cluster == "" || c.Cluster == r.ClusterID:
		case r.ClusterID == "":
			r.ClusterID = c.Cluster
		default:
			return reject(rpcerr.WrongCluster, "command targets cluster %q, but the request targets %q: a request cannot span clusters", truncate(c.Cluster), truncate(r.ClusterID))
		}
	}
	return nil
}
