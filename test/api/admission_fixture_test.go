package mpreg_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// largeText is large enough for every counter, some of which ignore small messages.
var largeText = strings.Repeat("x", link.LargeMessage+1000)

// The roles of the nodes of a releaseRig.
const (
	relayNode    = 0 // has no functions
	providerNode = 1
	consumerNode = 2 // has the function "consume", so that its inputs cross the network
)

// A functionEnd says how the functions of a releaseRig end, after they have read their input and sent their items.
type functionEnd int32

const (
	endWithResult functionEnd = iota
	endWithError
	endWhenCanceled
)

// A releaseRig is a cluster in which a test makes requests, and then checks that they have released all that they took.
type releaseRig struct {
	*mpregtest.Cluster
	t *testing.T

	end     atomic.Int32 // a functionEnd
	reached atomic.Bool  // a function has come to its end

	mu          sync.Mutex
	connections []net.Conn // of the callers
}

// newReleaseRig must be called in a synctest bubble. Some counters move only if hardLimit is set.
func newReleaseRig(t *testing.T, hardLimit bool, opts ...mpregtest.Option) *releaseRig {
	t.Helper()
	if testkit.Race() {
		t.Skip("the scan of counters takes no locks, and the race detector does not know that it precedes later timers")
	}
	r := &releaseRig{t: t}
	common := []mpregtest.Option{
		mpregtest.Config(func(_ int, cfg *mpreg.Config) {
			cfg.KeepBytes = 1 << 10
			cfg.MaxInFlight = 32
			if hardLimit {
				cfg.MemoryLimitBytes = 1 << 40
			}
		}),
		mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
			return []mpreg.ServerOption{mpreg.WithLogger(slog.New(slog.DiscardHandler))}
		}),
		mpregtest.Setup(func(node int, s *mpreg.Server) error {
			r.register(node, s)
			return nil
		}),
	}
	r.Cluster = mpregtest.NewCluster(t, 3, append(common, opts...)...)
	t.Cleanup(r.disconnect)
	return r
}

func (r *releaseRig) register(node int, s *mpreg.Server) {
	echo := func(ctx context.Context, text string) (string, error) { return text, r.finish(ctx) }
	switch node {
	case providerNode:
		s.MustRegister("unlimited", echo)
		s.MustRegister("limited", mpreg.Func(echo, mpreg.MaxConcurrent(1), mpreg.MaxQueued(2)))
		s.MustRegister("produce", func() []string { return []string{largeText, largeText} })
		s.MustRegister("download", r.download)
		s.MustRegister("upload", r.upload)
		s.MustRegister("nested", func(ctx context.Context, text string) (string, error) {
			return mpreg.Call[string](ctx, mpreg.FromContext(ctx), "consume", text)
		})
	case consumerNode:
		consume := func(ctx context.Context, v mpreg.Value) (mpreg.Value, error) { return v, r.finish(ctx) }
		s.MustRegister("consume", mpreg.Func(consume, mpreg.MaxConcurrent(2)))
	}
}

var errPlanned = errors.New("planned failure")

// finish ends a function as the test has planned.
func (r *releaseRig) finish(ctx context.Context) error {
	r.reached.Store(true)
	switch functionEnd(r.end.Load()) {
	case endWithError:
		return errPlanned
	case endWhenCanceled:
		<-ctx.Done()
		return ctx.Err()
	}
	return nil
}

// download streams one item, unless that is empty.
func (r *releaseRig) download(ctx context.Context, item string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		if item != "" && !yield(item, nil) {
			return
		}
		if err := r.finish(ctx); err != nil {
			yield("", err)
		}
	}
}

func (r *releaseRig) upload(ctx context.Context, items iter.Seq2[string, error]) error {
	for _, err := range items {
		if err != nil {
			return err
		}
	}
	return r.finish(ctx)
}

// startWorker connects a worker to providerNode. Its functions behave like the Go functions of the same names.
func (r *releaseRig) startWorker() (crash func()) {
	w := testkit.DialWorker(r.t, r.Node(providerNode).URL(), websocket.Dialer{NetDialContext: r.Dial})
	w.Register(`{"fun":"worker.limited","max_concurrent":1},{"fun":"worker.download"},{"fun":"worker.upload","input":{"position":0}}`)
	testkit.Must(r.t, w.SetReadDeadline(time.Time{}))
	go func() { // ends when the connection is closed, at the latest with the test
		for {
			_, message, err := w.ReadMessage()
			if err != nil {
				return
			}
			role, id, function := jsonField(message, "role"), jsonField(message, "u"), jsonField(message, "command")
			for _, reply := range r.workerReplies(role, id, function) {
				_ = w.WriteMessage(websocket.TextMessage, []byte(reply)) // the next read fails too
			}
		}
	}()
	r.WaitConverged()
	return func() { _ = w.Close() }
}

func (r *releaseRig) workerReplies(role, id, function string) []string {
	answer := func(field string) string { return fmt.Sprintf(`{"role":"internal-answer","u":%q,%s}`, id, field) }
	failure := answer(`"error":{"code":2001,"message":"planned failure"}`)
	finish := func(result string) []string {
		r.reached.Store(true)
		return map[functionEnd][]string{endWithResult: {answer(result)}, endWithError: {failure}}[functionEnd(r.end.Load())]
	}
	switch {
	case function == "worker.limited":
		return finish(`"answer":"` + largeText + `"`)
	case function == "worker.download":
		return append([]string{answer(`"item":"` + largeText + `"`)}, finish(`"items":1`)...)
	case function == "worker.upload":
		return []string{fmt.Sprintf(`{"role":"pull","u":%q,"bytes":1048576}`, id)}
	case role == "input-end":
		return finish(`"answer":null`)
	case role == "cancel":
		return []string{failure}
	}
	return nil
}

// dial connects a caller.
func (r *releaseRig) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := r.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.connections = append(r.connections, conn)
	return conn, nil
}

// disconnect breaks the connections of all callers.
func (r *releaseRig) disconnect() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, conn := range r.connections {
		_ = conn.Close()
	}
	r.connections = nil
}

// wantReleased checks that the counters of all nodes are zero. It lets little time pass, because a reservation that has
// leaked expires. It ends the test at a leak, which every later check would report again.
func (r *releaseRig) wantReleased(after string) {
	r.t.Helper()
	testkit.Pass(20 * time.Millisecond) // for the messages that release leases
	for _, node := range r.Nodes() {
		if held := scanCounters(node.Server()); len(held) > 0 {
			r.t.Fatalf("after %s: idle %s has %s, want 0; a field that counts nothing belongs in notCounters",
				after, node.Name(), strings.Join(held, ", "))
		}
	}
}

// jsonField returns a string field of a message, or "". Unlike encoding/json, it is fast for large messages.
func jsonField(message []byte, key string) string {
	field, _ := codec.Raw(codec.JSON{}, message).Get(key)
	var text string
	_ = field.Decode(&text)
	return text
}
