package protocoltest_test

import (
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestOriginalConstraints: clients of the original may say in which cluster a command runs,
// and of which version its function is. The node heeds that, or runs nothing.
func TestOriginalConstraints(t *testing.T) {
	w := testkit.DialWorker(t, nodetest.Serve(t, mpreg.Config{ClusterID: "blue"}).URL(), websocket.Dialer{})
	for constraints, want := range map[string]string{
		`"function_id":null,"version_constraint":null,"target_cluster":null,"routing_topic":null`: `"r":{"a":1}`,
		`"target_cluster":"blue"`:        `"r":{"a":1}`,
		`"target_cluster":"red"`:         `"code":1005,`,
		`"version_constraint":">=9.0.0"`: `"code":1004,"message":"\"version_constraint\" is not supported`,
		`"function_id":"4f1c-echo"`:      `"code":1004,"message":"\"function_id\" is not supported`,
	} {
		w.Send(`{"role":"rpc","u":"1","cmds":[{"name":"a","fun":"echo","args":[1],` + constraints + `}]}`)
		if got := w.Next(); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", constraints, got, want)
		}
	}
}
