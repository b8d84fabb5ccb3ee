package memlimit

import (
	"testing"
	"testing/fstest"
)

const mib = 1 << 20

func TestTightestLimit(t *testing.T) {
	type files = map[string]string
	const v1, v2, gib, half = "sys/fs/cgroup/memory/", "sys/fs/cgroup/", "1073741824\n", "536870912\n"
	for name, test := range map[string]struct {
		files            files
		limit, available int64 // in MiB
	}{
		"no files":              {nil, 0, 0},
		"no limit":              {files{"proc/self/cgroup": "0::/a\n", v2 + "a/memory.max": "max\n", "proc/self/limits": "Max data size  unlimited  unlimited  bytes\n"}, 0, 0},
		"no limit, v1":          {files{"proc/self/cgroup": "4:memory:/\n", v1 + "memory.limit_in_bytes": "9223372036854771712\n"}, 0, 0},
		"a container":           {files{"proc/self/cgroup": "0::/\n", v2 + "memory.max": gib, v2 + "memory.stat": "anon 10485760\nfile " + half}, 1024, 1024},
		"untouched pages":       {files{"proc/self/cgroup": "0::/\n", v2 + "memory.max": "67108864", v2 + "memory.stat": "anon 1048576\n"}, 64, 71},
		"a few untouched pages": {files{"proc/self/cgroup": "0::/\n", v2 + "memory.max": gib, v2 + "memory.stat": "anon 1048576\n"}, 1024, 1024},
		"a tighter parent": {
			files{"proc/self/cgroup": "0::/a/b/c:d\n", v2 + "a/b/c:d/memory.max": gib, v2 + "a/b/memory.max": "max\n", v2 + "a/memory.max": half}, 512, 512,
		},
		"a path outside the namespace": {files{"proc/self/cgroup": "0::/../../a\n", v2 + "memory.max": gib}, 1024, 1024},
		"workers and a tmpfs": {
			files{"proc/self/cgroup": "0::/\n", v2 + "memory.max": gib, v2 + "memory.stat": "anon_thp 7\nanon " + half + "shmem 2097152\n"}, 1024, 520,
		},
		"v1 with an unmounted parent": {files{
			"proc/self/cgroup": "4:cpu,memory:/docker/1\n0::/\n", v1 + "memory.limit_in_bytes": gib, v1 + "memory.stat": "hierarchical_memory_limit " + half,
		}, 512, 512},
		"a ulimit that leaves less": {files{
			"proc/self/cgroup": "0::/\n", v2 + "memory.max": gib,
			"proc/self/limits": "Max address space  2147483648  unlimited  bytes\n", "proc/self/status": "VmSize:\t 1572864 kB\n",
		}, 2048, 500},
	} {
		root := fstest.MapFS{}
		for path, text := range test.files {
			root[path] = &fstest.MapFile{Data: []byte(text)}
		}
		got := tightest(append(Cgroups(root), Ulimits(root, "self")...), runtimeStats{mapped: 20 * mib, resident: 10 * mib})
		if got.Limit != test.limit*mib || got.Available != test.available*mib {
			t.Errorf("%s: got %d of %d MiB, want %d of %d", name, got.Available/mib, got.Limit/mib, test.available, test.limit)
		}
	}
}

func TestSettingReplacesTheLimit(t *testing.T) {
	container := fstest.MapFS{"proc/self/cgroup": {Data: []byte("0::/\n")}, "sys/fs/cgroup/memory.max": {Data: []byte("1073741824\n")}}
	for setting, want := range map[int64]int64{0: 1024 * mib, 4096 * mib: 4096 * mib, 64 * mib: 64 * mib, -1: 0} {
		if got := Find(container, setting); got.Limit != want || got.Available != want {
			t.Errorf("setting %d: got %d of %d bytes, want all of %d", setting, got.Available, got.Limit, want)
		}
	}
	const tib = 1 << 40
	withLibrary := fstest.MapFS{"proc/self/status": {Data: []byte("RssAnon:\t 1073741824 kB\n")}}
	if got := Find(withLibrary, 3*tib).Available; got/tib != 2 {
		t.Errorf("got %d available bytes, want 2 TiB and the memory of the runtime", got)
	}
}

func TestOnlyVersion2OfCgroupsCountsSockets(t *testing.T) {
	gib := &fstest.MapFile{Data: []byte("1073741824\n")}
	v1 := fstest.MapFS{"proc/self/cgroup": {Data: []byte("4:memory:/\n")}, "sys/fs/cgroup/memory/memory.limit_in_bytes": gib}
	v2 := fstest.MapFS{"proc/self/cgroup": {Data: []byte("0::/\n")}, "sys/fs/cgroup/memory.max": gib}
	for a, want := range map[Allowance]bool{Find(v2, 0): true, Find(v1, 0): false, Find(v2, 64*mib): false} {
		if got, _ := new(estimator).read(a, sample{}); got.Sockets != want {
			t.Errorf("%+v: Sockets = %v, want %v", a, got.Sockets, want)
		}
	}
}

func TestUntouchedPagesMustLast(t *testing.T) {
	allowance := func(available int64) Allowance { return Allowance{Limit: 100, Available: available, latest: available} }
	a := allowance(90)
	for i, step := range []struct{ found, want int64 }{{95, 95}, {150, 100}, {140, 140}, {180, 140}, {80, 80}} {
		if a = allowance(step.found).after(a); a.Available != step.want {
			t.Errorf("step %d: got %d available bytes, want %d", i, a.Available, step.want)
		}
	}
}

func TestSoftLimit(t *testing.T) {
	for a, want := range map[Allowance]int64{
		{}:                               0,
		{Limit: 64000, Available: 60000}: 51000,
		{Limit: 64000, Available: 90000}: 54400,
		{Limit: 64000, Available: 100}:   13600,
		{Limit: 64000, Available: 100, Virtual: true}: 850,
	} {
		if got := a.SoftLimit(); got != want {
			t.Errorf("%+v: got %d, want %d", a, got, want)
		}
	}
}
