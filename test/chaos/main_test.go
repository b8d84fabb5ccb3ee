package chaos_test

import (
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

var (
	oneSeed = flag.Int64("chaos.seed", -1, "run the scenario of this seed only")
	seeds   = flag.Int("chaos.seeds", 0, "how many seeds to run, from 0 on; 0 is as many as suit CI")
	long    = flag.Bool("chaos.long", false, "longer scenarios of larger clusters")
	soak    = flag.Duration("chaos.soak", 0, "how long TestSoak goes on at least; 0 is as long as suits CI")
	logs    = flag.Bool("chaos.logs", false, "have what nodes and clients log in the test's output")
)

// selectSeeds returns the seeds that the flags select. Without flags there are n, or two with the race detector,
// which makes each take seconds.
func selectSeeds(n int) []uint64 {
	switch {
	case *oneSeed >= 0:
		return []uint64{uint64(*oneSeed)}
	case *seeds > 0:
		n = *seeds
	case testkit.Race():
		n = 2
	}
	all := make([]uint64, n)
	for i := range all {
		all[i] = uint64(i)
	}
	return all
}

// TestMain is also the main function of the nodes of a soak.
func TestMain(m *testing.M) {
	registerErrors()
	if role := os.Getenv(nodeVariable); role != "" {
		if err := playNode(role); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	testkit.Main(m)
}
