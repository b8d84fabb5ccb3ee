package symptom

import (
	"testing"
	"testing/fstest"

	"github.com/mpreg/mpreg/internal/memlimit"
)

func TestCgroupMemory(t *testing.T) {
	for name, files := range map[string]map[string]string{
		"a service": {
			"proc/self/cgroup": "0::/a.service\n", "sys/fs/cgroup/a.service/memory.max": "100\n",
			"sys/fs/cgroup/a.service/memory.stat": "anon 90\nfile 10\nanon_thp 0\n",
		},
		"a container with version 1": {
			"proc/self/cgroup": "4:memory:/docker/1\n0::/\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "100\n",
			"sys/fs/cgroup/memory/memory.stat": "rss 1\ntotal_rss 90\n",
		},
		"no limit": {"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "max\n", "sys/fs/cgroup/memory.stat": "anon 90\n"},
	} {
		root := fstest.MapFS{}
		for path, text := range files {
			root[path] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := closest(memlimit.Cgroups(root)); (got == usage{90, 100}) == (name == "no limit") {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
