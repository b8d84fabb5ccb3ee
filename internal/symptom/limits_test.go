package symptom

import (
	"testing"
	"testing/fstest"

	"github.com/mpreg/mpreg/internal/memlimit"
)

func TestGrowthTowardALimit(t *testing.T) {
	for name, tt := range map[string]struct {
		used []int64
		near bool
	}{
		"a leak":                   {[]int64{20, 20, 120, 220, 320}, true},
		"a slow leak":              {[]int64{100, 101, 102, 103, 104}, false},
		"a slow leak near its end": {[]int64{850, 851}, true},
		"a model that is loaded":   {[]int64{20, 21, 700, 701, 702}, false},
		"a cache that has filled":  {[]int64{100, 300, 500, 700, 700}, false},
		"a long leak":              {[]int64{350, 400, 450, 500, 550, 600, 650}, true},
		"noise":                    {[]int64{500, 530, 560, 590}, false},
		"varying load":             {[]int64{100, 500, 200, 600, 700}, false},
	} {
		var g growth
		var now []resource
		for _, used := range tt.used {
			now = []resource{{name: "limited", usage: usage{used, 1000}}, {name: "unlimited", usage: usage{used, 0}}}
			g = g.with(now)
		}
		if got := g.symptoms(now); len(got) > 1 || (len(got) == 1) != tt.near {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestLimitsOfAProcess(t *testing.T) {
	root := fstest.MapFS{
		"proc/7/limits": {Data: []byte("Max data size  4096  unlimited  bytes\nMax open files  8  16  files\nMax address space  unlimited  unlimited\n")},
		"proc/7/status": {Data: []byte("VmSize:\t  900 kB\nVmData:\t  3 kB\n")},
		"proc/7/fd/0":   {},
	}
	memory, files := closest(memlimit.Ulimits(root, "7")), fileDescriptors(root, "7")
	if memory != (usage{3072, 4096}) || files != (usage{1, 8}) {
		t.Errorf("got the memory %v and the descriptors %v", memory, files)
	}
}
