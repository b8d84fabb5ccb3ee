package process_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/supervisor/process"
)

func TestPublicName(t *testing.T) {
	for _, test := range []struct {
		args []string
		want string
	}{
		{nil, "path"},
		{[]string{"/opt/bin/worker", "--key", "secret"}, "worker"},
		{[]string{"/usr/bin/python3", "-u", "/srv/my app/worker.py", "secret"}, "python3 worker.py"},
		{[]string{"python3", "-u", "-m", "shop.worker", "secret"}, "python3 -m shop.worker"},
		{[]string{"python3", "worker.py", "-m", "secret"}, "python3 worker.py"},
		{[]string{"python3", "-m"}, "python3"},
		{[]string{"worker", "-m", "secret"}, "worker"},
		{[]string{"deno", "run", "--import=./hook.js", "main.ts"}, "deno main.ts"},
		{[]string{"env", "KEY=secret.sh", "node", "worker.mjs"}, "env worker.mjs"},
		{[]string{"sh", "-c", "login secret && python3 worker.py"}, "sh"},
		{[]string{strings.Repeat("x", 121)}, strings.Repeat("x", 120) + "…"},
	} {
		if got := process.PublicName(&exec.Cmd{Path: "/the/path", Args: test.args}); got != test.want {
			t.Errorf("%q: got %q, want %q", test.args, got, test.want)
		}
	}
}
