package mpreg_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestCallEnds calls a function that ends in every possible way, after it was brief for so long that
// the goroutine that reads the link runs it. Another caller uses the same link meanwhile: all its
// calls are answered.
func TestCallEnds(t *testing.T) {
	for way, relayed := range map[string]bool{"directly": false, "through another node": true} {
		for _, row := range []callEnd{
			{how: "waits for its context", deadline: true, want: context.DeadlineExceeded, executed: mpreg.ExecutedMaybe},
			{how: "waits for its context", want: context.Canceled, executed: mpreg.ExecutedMaybe},
			{how: "ignores its context", deadline: true, want: context.DeadlineExceeded, executed: mpreg.ExecutedMaybe},
			{how: "ignores its context", want: context.Canceled, executed: mpreg.ExecutedMaybe},
			{how: "panics", want: mpreg.Internal, executed: mpreg.ExecutedYes},
			{how: "ends its goroutine", want: mpreg.Internal, executed: mpreg.ExecutedYes},
			{how: "fails", want: mpreg.Code(2001), executed: mpreg.ExecutedYes},
			{how: "calls back"},
		} {
			t.Run(fmt.Sprintf("%s/%s/deadline=%t", way, row.how, row.deadline), func(t *testing.T) {
				if !row.deadline {
					testCallEnd(t, row, relayed, nil)
					return
				}
				// Only fake time guarantees that the function starts before the deadline.
				synctest.Test(t, func(t *testing.T) { testCallEnd(t, row, relayed, testkit.NewNetwork("near", "far")) })
			})
		}
	}
}

// callEnd is a case of TestCallEnds.
type callEnd struct {
	how      string
	deadline bool
	want     error
	executed mpreg.Executed
}

// testCallEnd runs one case on network, or over TCP if network is nil.
func testCallEnd(t *testing.T, row callEnd, relayed bool, network testkit.Network) {
	var farOpts, nearOpts []mpreg.ServerOption
	var clientOpts []mpreg.ClientOption
	if network != nil {
		dial := mpreg.WithDialer(network.Dial)
		farOpts = append(farOpts, dial, mpreg.WithListener(network["far"]))
		nearOpts = append(nearOpts, dial, mpreg.WithListener(network["near"]))
		clientOpts = append(clientOpts, dial)
	}
	far := nodetest.NewServer(t, mpreg.Config{Name: "far"}, farOpts...)
	var client *mpreg.Client // the one that calls
	started, over, release := make(chan struct{}, 1), make(chan error, 1), make(chan struct{})
	testkit.Must(t, far.Register("act", func(ctx context.Context, how string) (string, error) {
		switch how {
		case "waits for its context":
			started <- struct{}{}
			<-ctx.Done()
			over <- ctx.Err()
			return "", ctx.Err()
		case "ignores its context":
			started <- struct{}{}
			<-release
		case "panics":
			panic("out of order")
		case "ends its goroutine":
			runtime.Goexit()
		case "fails":
			return "", mpreg.Errorf(2001, "out of paper")
		case "calls back":
			return mpreg.Call[string](ctx, client, "act", "is called back")
		}
		return how, nil
	}))
	nodetest.Run(t, far)
	defer close(release) // before the node drains
	entry := far
	if relayed {
		entry = nodetest.Serve(t, mpreg.Config{Name: "near", Peers: []string{far.URL()}}, nearOpts...)
		nodetest.Acquainted(t, entry, far)
	}
	client = nodetest.Connect(t, entry.URL(), clientOpts...)
	briefCalls(t, client)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if row.deadline {
		ctx, cancel = context.WithTimeout(ctx, time.Second)
		defer cancel()
	}
	var other sync.WaitGroup
	other.Go(func() { briefCalls(t, client) })
	call := testkit.Later(func() (string, error) { return mpreg.Call[string](ctx, client, "act", row.how) })
	if errors.Is(row.want, context.Canceled) {
		testkit.Within(t, "the start of the function", started)
		cancel()
	}
	got := testkit.Within(t, "the end of the call", call)
	other.Wait()
	briefCalls(t, client) // the link is still usable
	if row.want == nil {
		if got.Err != nil || got.Value != "is called back" {
			t.Errorf("got %q, %v; want %q", got.Value, got.Err, "is called back")
		}
		return
	}
	e, ok := errors.AsType[*mpreg.Error](got.Err)
	if !ok || !errors.Is(e, row.want) || e.Executed != row.executed && e.Executed != mpreg.ExecutedYes {
		t.Errorf("got %v, want %v and executed: %s", got.Err, row.want, row.executed)
	}
	if row.how == "waits for its context" {
		if err := testkit.Within(t, "the end of the function's context", over); err == nil {
			t.Error("the context has no error")
		}
	}
}

// briefCalls makes enough fast calls of "act" for the node to run the function inline.
func briefCalls(t *testing.T, client *mpreg.Client) {
	for range 100 {
		if got, err := mpreg.Call[string](t.Context(), client, "act", "is brief"); err != nil || got != "is brief" {
			t.Errorf("a brief call: %q, %v", got, err)
			return
		}
	}
}

// TestValuesAreKept keeps what functions were called with and what calls returned, while other
// calls use the memory of these again.
func TestValuesAreKept(t *testing.T) {
	type parcel struct {
		Name string
		Data []byte
		Note mpreg.Value
		Any  any
	}
	far := nodetest.NewServer(t, mpreg.Config{Name: "far"}, mpreg.WithCodec(codec.CBOR{}))
	var mu sync.Mutex
	kept := map[string][]parcel{}
	encoded := map[string][]mpreg.Value{}
	keep := func(where string, p parcel, v mpreg.Value) {
		mu.Lock()
		defer mu.Unlock()
		kept[where], encoded[where] = append(kept[where], p), append(encoded[where], v)
	}
	testkit.Must(t, far.Register("parcel", func(p parcel) parcel {
		keep("by the function", p, p.Note)
		return p
	}))
	testkit.Must(t, far.Register("value", func(v mpreg.Value) mpreg.Value {
		keep("by the function with a Value", parcel{}, v)
		return v
	}))
	nodetest.Run(t, far)
	near := nodetest.Serve(t, mpreg.Config{Name: "near", Peers: []string{far.URL()}}, mpreg.WithCodec(codec.CBOR{}))
	nodetest.Acquainted(t, near, far)
	parcelOf := func(n int) parcel {
		name := fmt.Sprintf("parcel %04d", n)
		note, err := codec.Encode(codec.CBOR{}, name)
		testkit.Must(t, err)
		return parcel{Name: name, Data: bytes.Repeat([]byte{byte(n)}, 10+n%50), Note: note, Any: []any{name}}
	}
	const callers, calls = 8, 50
	var running sync.WaitGroup
	for way, url := range map[string]string{"directly": far.URL(), "through another node": near.URL()} {
		c := nodetest.Connect(t, url, mpreg.WithCodec(codec.CBOR{}))
		for caller := range callers {
			running.Go(func() {
				for i := range calls {
					sent := parcelOf(caller*calls + i)
					p, err := mpreg.Call[parcel](t.Context(), c, "parcel", sent)
					if err != nil {
						t.Error(err)
						return
					}
					v, err := c.Call(t.Context(), "value", sent.Name)
					if err != nil {
						t.Error(err)
						return
					}
					keep(way, p, v)
				}
			})
		}
	}
	running.Wait()
	for where, values := range encoded {
		seen := map[string]int{}
		for _, v := range values {
			var name string
			if err := v.Decode(&name); err != nil {
				t.Errorf("kept %s: %v", where, err)
			}
			seen[name]++
		}
		if len(seen) != callers*calls {
			t.Errorf("kept %s: %d different values, want %d", where, len(seen), callers*calls)
		}
	}
	for where, parcels := range kept {
		for _, p := range parcels {
			if p.Name == "" {
				continue // see the function with a Value
			}
			var n int
			if _, err := fmt.Sscanf(p.Name, "parcel %04d", &n); err != nil {
				t.Errorf("kept %s: %v", where, err)
			}
			testkit.Must(t, differs(fmt.Sprint(parcelOf(n)), fmt.Sprint(p)))
		}
	}
}

// TestLargeResultsAreStable: a client may share the memory of a large result with the answer that brought it, but
// with nothing else.
func TestLargeResultsAreStable(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	testkit.Must(t, s.Register("fill", func(c byte, n int) []byte { return bytes.Repeat([]byte{c}, n) }))
	for name, c := range map[string]*mpreg.Client{
		"CBOR": nodetest.Connect(t, s.URL(), mpreg.WithCodec(codec.CBOR{})), "JSON": nodetest.Connect(t, s.URL()), "in process": s.Client(),
	} {
		t.Run(name, func(t *testing.T) {
			var kept [][]byte
			sizes := []int{0, 1, 65_400, 65_536, 70_000, 3 << 20, 70_001, 5, 3 << 20}
			for i, n := range sizes {
				got, err := mpreg.Call[[]byte](t.Context(), c, "fill", byte(i), n)
				if err != nil || len(got) != n {
					t.Fatalf("%d bytes, want %d: %v", len(got), n, err)
				}
				kept = append(kept, got)
				_ = append(got, "more than the result has"...)
			}
			for i, got := range kept {
				if !bytes.Equal(got, bytes.Repeat([]byte{byte(i)}, sizes[i])) {
					t.Errorf("result %d of %d bytes was changed", i, sizes[i])
				}
			}
		})
	}
}
