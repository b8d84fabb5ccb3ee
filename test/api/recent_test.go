package mpreg_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestRequests: a node that is asked for its last requests keeps those that are worth a look, without values.
func TestRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			if i == 0 {
				return nil
			}
			return s.Register("rest", func(ms int) (int, error) {
				testkit.Pass(time.Duration(ms) * time.Millisecond)
				if ms == 7 {
					return 0, mpreg.Errorf(4001, "%d is a secret", ms)
				}
				return ms, nil
			})
		}))
		client := c.Node(0).Client()
		requests := func(node int) []mpreg.RequestRecord {
			t.Helper()
			synctest.Wait() // a caller has its answer before the request has ended
			list, err := mpreg.Call[[]mpreg.RequestRecord](t.Context(), client.With(mpreg.OnNode(c.Node(node).Name())), "mpreg.requests")
			testkit.Must(t, err)
			return list
		}
		call := func(ms int) { _, _ = client.Call(t.Context(), "rest", ms) }
		call(7) // of the requests before the first look, only those that failed are kept
		call(100)
		requests(0)
		requests(1)
		call(7)
		call(1) // is neither slow nor has it failed
		call(100)
		r := mpreg.NewRequest()
		r.Add("echo", r.Add("rest", 20))
		_, err := client.Do(t.Context(), r)
		testkit.Must(t, err)

		there := c.Node(1).Server().ID()
		rest := mpreg.CommandRecord{Function: "rest", What: mpreg.CommandFinished, Node: there, ArgumentBytes: 2, Bytes: 2}
		with := func(change func(*mpreg.CommandRecord)) mpreg.CommandRecord {
			c := rest
			change(&c)
			return c
		}
		want := []mpreg.RequestRecord{
			{TookMS: 20, Count: 2, Commands: []mpreg.CommandRecord{
				with(func(c *mpreg.CommandRecord) { c.EndMS, c.DurationMS = 20, 20 }),
				{Function: "echo", What: mpreg.CommandFinished, Node: c.Node(0).Server().ID(), EndMS: 20, ArgumentBytes: 2, Bytes: 2},
			}},
			{TookMS: 100, Count: 1, Commands: []mpreg.CommandRecord{
				with(func(c *mpreg.CommandRecord) { c.EndMS, c.DurationMS, c.ArgumentBytes, c.Bytes = 100, 100, 3, 3 }),
			}},
			{TookMS: 7, Code: 4001, Count: 1, Commands: []mpreg.CommandRecord{with(func(c *mpreg.CommandRecord) {
				c.What, c.EndMS, c.DurationMS, c.ArgumentBytes, c.Bytes, c.Code = mpreg.CommandFailed, 7, 7, 1, 0, 4001
			})}},
		}
		want = append(want, mpreg.RequestRecord{TookMS: 7, Code: 4001, Count: 1, Commands: []mpreg.CommandRecord{
			{Function: "rest", What: mpreg.CommandFailed, Node: there, EndMS: 7, DurationMS: 7, Code: 4001},
		}})
		ignored := cmp.Options{cmpopts.IgnoreFields(mpreg.RequestRecord{}, "Request", "Peer", "Start"), cmpopts.IgnoreFields(mpreg.CommandRecord{}, "Name")}
		if diff := cmp.Diff(want, requests(0), ignored); diff != "" {
			t.Errorf("the node that clients have sent the requests to (-want +got):\n%s", diff)
		}
		if list := requests(1); len(list) > 0 {
			t.Errorf("the node that they were passed on to: %+v", list)
		}

		for range 120 {
			call(7)
		}
		if list := requests(0); len(list) != 100 || list[99].Code != 4001 {
			t.Errorf("after 120 more requests there are %d", len(list))
		}
		testkit.Pass(2 * time.Minute)
		call(7) // ends the records
		synctest.Wait()
		call(100)
		if list := requests(0); list[0].Code != 4001 {
			t.Errorf("a node that was not asked for minutes has kept %+v", list[0])
		}
	})
}

// TestRequestsOfManyCommands: of a long request 50 commands are kept, among them the one that failed.
func TestRequestsOfManyCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 1)
		client := c.Node(0).Client()
		_, err := client.Call(t.Context(), "mpreg.requests")
		testkit.Must(t, err)
		r := mpreg.NewRequest()
		last := r.Add("echo", 0)
		for range 70 {
			last = r.Add("echo", last)
		}
		r.Add("mpreg.describe", last)
		_, err = client.Do(t.Context(), r)
		if err == nil {
			t.Fatal("a number has a description")
		}
		synctest.Wait()
		list, err := mpreg.Call[[]mpreg.RequestRecord](t.Context(), client, "mpreg.requests")
		testkit.Must(t, err)
		if len(list) != 1 || list[0].Count != 72 || len(list[0].Commands) != 50 || list[0].Commands[49].What != mpreg.CommandFailed {
			t.Errorf("got %+v, want one request of 72 commands that lists 50, the last of them failed", list)
		}
	})
}
