package memorytest_test

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"iter"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
)

var (
	limitMiB    = flag.Int("limit.mib", 512, "the hard memory limit of the node")
	softPercent = flag.Int("limit.soft", 66, "GOMEMLIMIT as a percentage of that, or 0 for none")
	overload    = flag.Int("limit.times", 2, "how many times its memory the node is sent")
)

const (
	exportSize = 4 << 20
	itemSize   = 1 << 20
)

// fittingCalls returns the MaxConcurrent that the deployment guide advises for results or items of one size.
func fittingCalls(limitMiB, size int) int {
	const unavailableMiB = 130 // under a ulimit
	return (limitMiB - unavailableMiB) << 20 / (4 * size)
}

// serveLimited runs a node with default settings. Its function "hold" returns once "release" has been called.
//
// A node cannot survive functions that allocate too much at the same moment, as they do on a busy machine. So each function
// either has the advised MaxConcurrent, or returns stored data, of which only the node makes copies.
func serveLimited() error {
	s, err := mpreg.NewServer(mpreg.Config{}, mpreg.WithLogger(testkit.Quiet))
	if err != nil {
		return err
	}
	released := make(chan struct{})
	var held atomic.Int64
	go func() { // on standard input, because a full node may reject any call
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			if lines.Text() == "release" {
				close(released)
			}
			say(strconv.FormatInt(held.Load(), 10))
		}
	}()
	hold := func(text string) int {
		held.Add(1)
		<-released
		return strings.IndexByte(text, 'x')
	}
	mib, err := strconv.Atoi(os.Args[1])
	if err != nil {
		return err
	}
	limited := func(fn any, calls int) any {
		return mpreg.Func(fn, mpreg.MaxConcurrent(max(calls, 1)), mpreg.MaxQueued(1<<20))
	}
	export := func(size int) string { return strings.Repeat("x", size) }
	s.MustRegister("hold", hold)
	s.MustRegister("export", limited(export, fittingCalls(mib, exportSize)/5)) // as advised for callers that stop reading
	stored := export(exportSize)
	s.MustRegister("export later", func(int) string { return stored[hold("x"):] })
	s.MustRegister("feed", feedOf(func(size int) string { return stored[:size] }))
	s.MustRegister("limited feed", limited(feedOf(export), fittingCalls(mib, itemSize)))
	return serveUntilSignal(s)
}

// feedOf returns a function that streams items of one size without end, unless that size is 0.
func feedOf(item func(size int) string) any {
	return func(size int) iter.Seq2[string, error] {
		return func(yield func(string, error) bool) {
			for more := size > 0; more; {
				more = yield(item(size), nil)
			}
		}
	}
}

// A limitedNode is a process with a hard memory limit, and the outcomes of the calls to it.
type limitedNode struct {
	*process
	*network
	sent, served, rejected atomic.Int64
	failure                atomic.Pointer[error]
}

// startLimited starts a node. The limit on data stands in for that of a container, because it needs no privileges.
func startLimited(t *testing.T) *limitedNode {
	t.Helper()
	if *softPercent > 0 {
		t.Setenv("GOMEMLIMIT", fmt.Sprint(*limitMiB**softPercent/100, "MiB"))
	}
	n := &limitedNode{process: startCommand(t, "node", "limited", limitedCommand(t, *limitMiB, strconv.Itoa(*limitMiB)))}
	n.network = &network{url: n.line(), connect: new(net.Dialer).DialContext, closed: t.Context(), outcome: n.record}
	t.Cleanup(n.callers.Wait)
	return n
}

// limitedCommand runs this program under a ulimit. Unlike a container, that counts the whole stack of each thread, and a busy
// machine can triple their number. So the stacks are small, as the deployment guide advises. The limit is lower by what
// that saves for the first threads, so that the heap gains nothing.
func limitedCommand(t *testing.T, mib int, args ...string) *exec.Cmd {
	if testkit.Race() {
		t.Skip("the race detector's own memory does not fit the limit; the stages long and stress run this test without it")
	}
	const stackMiB, usualStackMiB, threads = 1, 8, 8
	data := int64(mib-threads*(usualStackMiB-stackMiB)) << 20
	args = append([]string{fmt.Sprint("--data=", data), fmt.Sprint("--stack=", stackMiB<<20), os.Args[0]}, args...)
	return exec.CommandContext(t.Context(), "prlimit", args...)
}

// addProvider starts a node without a limit, to which n relays the functions "remote feed" and "remote export".
func (n *limitedNode) addProvider() {
	listener, _ := testkit.Listen(n.t)
	s, err := mpreg.NewServer(mpreg.Config{Peers: []string{n.url}}, mpreg.WithListener(listener), mpreg.WithLogger(testkit.Quiet))
	testkit.Must(n.t, err)
	stored := strings.Repeat("x", exportSize)
	s.MustRegister("remote feed", feedOf(func(size int) string { return stored[:size] }))
	s.MustRegister("remote export", func(size int) string {
		testkit.Delay(500 * time.Millisecond) // so that the relay has forwarded all calls before it learns their size
		return stored[:size]
	})
	n.callers.Go(func() { _ = s.Serve(n.t.Context()) })
	client := mpreg.NewClient(n.url, mpreg.WithLogger(testkit.Quiet), mpreg.WithoutDiscovery())
	defer client.Close()
	testkit.Eventually(n.t, "the provider joins", func() bool {
		_, err := client.Call(n.t.Context(), "remote feed", 0)
		return err == nil
	})
}

func (n *limitedNode) record(err error) {
	switch {
	case err == nil:
		n.served.Add(1)
	case errors.Is(err, mpreg.ResourceExhausted):
		n.rejected.Add(1)
	default:
		n.failure.CompareAndSwap(nil, &err)
	}
}

// ask sends the process a command, and returns the number of calls that "hold" has had.
func (n *limitedNode) ask(command string) int64 {
	_, _ = fmt.Fprintln(n.input, command) // line reports the exit
	held, _ := strconv.ParseInt(n.line(), 10, 64)
	return held
}

// await waits until at most pending calls are neither held nor have ended.
func (n *limitedNode) await(pending int64, countHeld bool) {
	for {
		settled := n.served.Load() + n.rejected.Load()
		if held := n.ask("count"); countHeld {
			settled += held
		}
		if err := n.failure.Load(); err != nil {
			n.t.Fatalf("got %v, want every call to be served or rejected as resource_exhausted", *err)
		}
		if n.sent.Load()-settled <= pending {
			return
		}
		testkit.Delay(2 * time.Millisecond)
	}
}

func (n *limitedNode) connectAll(connect transport, clients int) []caller {
	callers := make([]caller, clients)
	for i := range callers {
		var err error
		callers[i], err = connect(n.t.Context(), n.network)
		testkit.Must(n.t, err)
	}
	return callers
}

func (n *limitedNode) send(callers []caller, function string, argument []byte) {
	id := int(n.sent.Add(1))
	n.callers.Go(func() { callers[id%len(callers)](id, function, argument) })
}

// holdAll makes calls that all run at once, unless the node rejects them. Up to 400 are on their way at a time.
func (n *limitedNode) holdAll(callers []caller, calls, size int) {
	const batch = 200
	argument := []byte(`"` + strings.Repeat("x", size) + `"`)
	for i := range calls {
		if i%batch == 0 {
			n.await(batch, true)
		}
		n.send(callers, "hold", argument)
	}
	n.await(0, true)
	n.ask("release")
	n.await(0, false)
}

// finish checks that the node still serves a large call.
func (n *limitedNode) finish() {
	client := mpreg.NewClient(n.url, mpreg.WithLogger(testkit.Quiet))
	defer client.Close()
	testkit.Eventually(n.t, "the node serves a new client", func() bool {
		n.ask("count")
		_, err := client.Call(n.t.Context(), "echo", make([]byte, 1<<20))
		return err == nil
	})
	n.t.Logf("%d served, %d rejected; %d MiB resident at the peak, %d MiB of data", n.served.Load(), n.rejected.Load(),
		memoryOf(n.t, n.Process.Pid, "VmHWM")>>20, memoryOf(n.t, n.Process.Pid, "VmData")>>20)
}

func eachLimitedNode(t *testing.T, workloads map[string]func(*limitedNode, transport)) {
	testkit.Large(t)
	for name, run := range workloads {
		for protocol, connect := range transports {
			t.Run(name+"/"+protocol, func(t *testing.T) {
				n := startLimited(t)
				run(n, connect)
				n.finish()
			})
		}
	}
}

func TestOverloadFitsAHardLimit(t *testing.T) {
	mib := *overload * *limitMiB
	unread := func(function string) func(*limitedNode, transport) {
		return func(n *limitedNode, connect transport) {
			ctx, disconnect := context.WithCancel(n.closed)
			defer disconnect()
			n.closed = ctx
			callers := n.connectAll(connect, 20)
			n.stallReads.Store(true)
			for range mib / (exportSize >> 20) {
				n.send(callers, function, []byte(strconv.Itoa(exportSize)))
			}
			testkit.Delay(time.Second)
			n.ask("release")
			testkit.Delay(3 * time.Second)
		}
	}
	eachLimitedNode(t, map[string]func(*limitedNode, transport){
		"uploads":       func(n *limitedNode, c transport) { n.holdAll(n.connectAll(c, 10), mib/2, 2<<20) },
		"large uploads": func(n *limitedNode, c transport) { n.holdAll(n.connectAll(c, 10), mib/32, 32<<20) },
		// Such a call takes about 64 KiB.
		"small slow calls":   func(n *limitedNode, c transport) { n.holdAll(n.connectAll(c, 40), mib*16, 24<<10) },
		"unread results":     unread("export"),
		"unforeseen results": unread("export later"),
		"relayed results": func(n *limitedNode, c transport) {
			n.addProvider()
			unread("remote export")(n, c)
		},
	})
}

func TestPausedStreamsFitAHardLimit(t *testing.T) {
	testkit.Large(t)
	for name, test := range map[string]struct {
		function string
		itemSize int
		streams  int
		pause    time.Duration
		fits     bool
	}{
		"local":                {"feed", itemSize, *limitMiB, 6 * time.Second, false},
		"local, MaxConcurrent": {"limited feed", itemSize, 2 * fittingCalls(*limitMiB, itemSize), 2 * time.Second, true},
		"relayed":              {"remote feed", itemSize, *limitMiB, 8 * time.Second, false},
		"relayed, small items": {"remote feed", 16 << 10, *limitMiB, 8 * time.Second, false},
	} {
		t.Run(name, func(t *testing.T) {
			n := startLimited(t)
			n.addProvider()
			client := mpreg.NewClient(n.url, mpreg.WithLogger(testkit.Quiet), mpreg.WithoutDiscovery(), mpreg.WithCodec(codec.CBOR{}))
			defer client.Close()
			resume := time.Now().Add(test.pause)
			for range test.streams {
				n.sent.Add(1)
				n.callers.Go(func() {
					var err error
					for _, err = range mpreg.Stream[codec.Value](t.Context(), client, test.function, test.itemSize) {
						if time.Now().After(resume) {
							break
						}
						testkit.Delay(time.Until(resume))
					}
					n.record(err)
				})
			}
			n.await(0, false)
			n.finish()
			if n.served.Load() == 0 {
				t.Error("all streams were rejected, want only the excess")
			}
			if test.fits && n.rejected.Load() > 0 {
				t.Errorf("%d streams were rejected, want none", n.rejected.Load())
			}
		})
	}
}

// Each of these workloads takes from half to two thirds of the limit, so no fixed budgets could admit them all.
func TestWhatFitsAHardLimitIsServed(t *testing.T) {
	fits := func(clients, calls, size int) func(*limitedNode, transport) {
		return func(n *limitedNode, connect transport) {
			n.holdAll(n.connectAll(connect, clients), calls, size)
			if n.rejected.Load() > 0 {
				n.t.Errorf("%d of %d calls were rejected, want none", n.rejected.Load(), calls)
			}
		}
	}
	eachLimitedNode(t, map[string]func(*limitedNode, transport){
		"uploads of one client": fits(1, *limitMiB/18, 2<<20), // over HTTP, each can take four times its size
		"small slow calls":      fits(10, *limitMiB*8, 4<<10),
		"idle connections":      fits(*limitMiB*10, *limitMiB/32, 2<<20),
	})
}
