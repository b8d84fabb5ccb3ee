package wire_test

import (
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// Original mpreg clients may constrain where a command runs. Unsupported constraints are
// rejected, and null means unset.
func TestRequestConstraints(t *testing.T) {
	for _, test := range []struct {
		first, second string
		cluster       string // of the request, if it is accepted
		code          rpcerr.Code
		says          string
	}{
		{first: `"function_id":null,"version_constraint":null,"target_cluster":null,"routing_topic":null`},
		{first: `"version_constraint":"","target_cluster":""`},
		{first: `"args":["version_constraint"],"routing_topic":"a.b"`},
		{first: `"target_cluster":"blue"`, cluster: "blue"},
		{first: `"args":[]`, second: `"target_cluster":"blue"`, cluster: "blue"},
		{first: `"target_cluster":"blue"`, second: `"target_cluster":"red"`, code: rpcerr.WrongCluster, says: `"red"`},
		{first: `"version_constraint":">=9.0.0"`, code: rpcerr.InvalidRequest, says: `"version_constraint" is not supported`},
		{first: `"function_id":"f-1"`, code: rpcerr.InvalidRequest, says: `"function_id" is not supported`},
	} {
		second := ""
		if test.second != "" {
			second = `,{"name":"b","fun":"f",` + test.second + `}`
		}
		cmds := `"cmds":[{"name":"a","fun":"f",` + test.first + `}` + second + `]`
		for _, message := range []string{`{"role":"rpc","u":"1",` + cmds + `}`, `{"role":"rpc","rpc":{"u":"1",` + cmds + `}}`} {
			r, err := wire.DecodeRequest([]byte(message))
			if test.code == 0 {
				if err != nil || r.ClusterID != test.cluster {
					t.Errorf("%s: got %+v, %v; want ClusterID %v", message, r, err, test.cluster)
				}
				continue
			}
			if e := wireError(t, err); e.Code != test.code || !strings.Contains(e.Message, test.says) || e.Executed != rpcerr.ExecutedNo {
				t.Errorf("%s: got %v %v, want %v, the text %v and executed no", message, e, e.Details, test.code, test.says)
			}
		}
	}
}
