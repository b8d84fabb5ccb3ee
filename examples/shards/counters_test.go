package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

const clusterSize = 5

// A distantStore is a real database whose queries also take simulated time.
type distantStore struct {
	store
	loads          atomic.Int64
	losesResponses atomic.Bool // of writes, after they have been applied
}

func networkDelay() { testkit.Pass(time.Millisecond + rand.N(10*time.Millisecond)) }

func (s *distantStore) load(ctx context.Context, name string) (record, error) {
	s.loads.Add(1)
	networkDelay()
	defer networkDelay()
	return s.store.load(ctx, name)
}

func (s *distantStore) save(ctx context.Context, name string, r record) (bool, error) {
	networkDelay()
	defer networkDelay()
	saved, err := s.store.save(ctx, name, r)
	if s.losesResponses.Load() {
		return false, errors.New("connection reset")
	}
	return saved, err
}

// A service is the example on a simulated cluster.
type service struct {
	*mpregtest.Cluster
	t     *testing.T
	store *distantStore
}

func newService(t *testing.T, source string) *service {
	db, err := openDatabase(t.Context(), source)
	testkit.Must(t, err)
	t.Cleanup(func() { testkit.Must(t, db.Close()) })
	s := &service{t: t, store: &distantStore{store: db}}
	s.Cluster = mpregtest.NewCluster(t, clusterSize, mpregtest.Seeds(clusterSize), mpregtest.Latency(5*time.Millisecond),
		mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return []mpreg.ServerOption{mpreg.WithLogger(testkit.Quiet)} }),
		mpregtest.Setup(func(_ int, node *mpreg.Server) error { return registerCounters(node, s.store) }))
	return s
}

// startCalls reads and writes a few counters through all nodes. The function that it returns ends the calls.
func (s *service) startCalls() (stop func() []*history) {
	histories := make([]*history, 16)
	for i := range histories {
		histories[i] = &history{name: fmt.Sprint(s.t.Name(), "-", i)}
	}
	var stopped atomic.Bool
	var running sync.WaitGroup
	for i := range clusterSize {
		client := s.ClientOf([]int{i, (i + 1) % clusterSize, (i + 2) % clusterSize}, mpreg.Timeout(5*time.Second))
		running.Go(func() {
			for !stopped.Load() && s.t.Context().Err() == nil {
				h := histories[rand.N(len(histories))]
				kind := []input{read, write, write}[rand.N(3)]
				running.Go(func() { _ = h.call(s.t.Context(), client, kind) })
				testkit.Pass(rand.N(200 * time.Millisecond))
			}
		})
	}
	return func() []*history {
		stopped.Store(true)
		running.Wait()
		return histories
	}
}

var scenarios = []struct {
	name    string
	planned bool // no call may fail
	run     func(*service)
}{
	{"rolling restart", true, func(s *service) {
		for _, node := range s.Nodes() {
			testkit.Must(s.t, node.Stop())
			testkit.Pass(300 * time.Millisecond)
			node.Restart()
			s.WaitConverged()
		}
	}},
	{"keys leave and return", true, func(s *service) {
		for _, stay := range []time.Duration{maxAge / 4, maxAge / 2, 3 * maxAge} {
			testkit.Must(s.t, errors.Join(s.Node(3).Stop(), s.Node(4).Stop()))
			testkit.Pass(stay)
			s.Node(3).Restart()
			s.Node(4).Restart()
			testkit.Pass(stay)
		}
	}},
	{"crash", false, func(s *service) {
		s.Node(4).Kill()
		testkit.Pass(3 * time.Second)
		s.Node(4).Restart()
	}},
	{"pause", false, func(s *service) {
		s.Node(4).Freeze()
		testkit.Pass(15 * time.Second)
		s.Node(4).Thaw()
	}},
	{"partition", false, func(s *service) {
		s.Partition([]int{3, 4})
		testkit.Pass(25 * time.Second)
		s.Heal()
	}},
	{"drain with a stalled link", false, func(s *service) {
		s.Cut(1, 2)
		time.AfterFunc(time.Second, s.Heal)
		testkit.Must(s.t, errors.Join(s.Node(2).Stop(), s.Node(1).Stop()))
		testkit.Pass(time.Second)
	}},
	{"everything crashes", false, func(s *service) {
		for _, node := range s.Nodes() {
			node.Kill()
		}
		for _, node := range s.Nodes() {
			node.Restart()
		}
	}},
	{"the database loses responses", false, func(s *service) {
		s.store.losesResponses.Store(true)
		testkit.Pass(maxAge / 2)
		s.store.losesResponses.Store(false)
	}},
}

// TestHistories checks that no acknowledged write is lost or applied twice, and that no read is older than maxAge.
func TestHistories(t *testing.T) {
	forEachDatabase(t, func(t *testing.T, source string) {
		for _, scenario := range scenarios {
			t.Run(scenario.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newService(t, source)
					stop := s.startCalls()
					testkit.Pass(2 * time.Second)
					scenario.run(s)
					s.WaitConverged()
					testkit.Pass(2 * time.Second)
					s.check(stop(), scenario.planned)
				})
			})
		}
	})
}

func (s *service) check(histories []*history, planned bool) {
	client := s.Client()
	for _, h := range histories {
		testkit.Must(s.t, h.call(s.t.Context(), client, write)) // which reveals the total in the database
		if !h.isLinearizable() {
			s.t.Errorf("the history of %s is not linearizable", h.name)
		}
		if planned && h.failed > 0 {
			s.t.Errorf("%s: got %d failed calls, want none", h.name, h.failed)
		}
	}
}

func TestOwnerServesFreshReadsFromMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, sqliteFile(t))
		for i, node := range s.Nodes() {
			_, err := s.Node(0).Server().Client().Call(t.Context(), "add", "visits", 1)
			testkit.Must(t, err)
			got, err := mpreg.Call[int](t.Context(), node.Server().Client(), "get", "visits")
			if err != nil || got != i+1 {
				t.Errorf("get = %d, %v, want %d", got, err, i+1)
			}
		}
		if got := s.store.loads.Load(); got != 1 {
			t.Errorf("got %d loads, want 1", got)
		}
	})
}

func TestReadsDoNotKeepAStaleRecordAlive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, sqliteFile(t))
		client := s.Client()
		got, err := mpreg.Call[int](t.Context(), client, "add", "visits", 1)
		testkit.Must(t, err)
		_, err = s.store.save(t.Context(), "visits", record{total: 7, version: 2}) // as another owner would
		testkit.Must(t, err)
		for range 4 {
			testkit.Pass(maxAge / 4)
			got, err = mpreg.Call[int](t.Context(), client, "get", "visits")
			testkit.Must(t, err)
		}
		if got != 7 {
			t.Errorf("got %d after maxAge, want 7", got)
		}
	})
}
