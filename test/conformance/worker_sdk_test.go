package conformance_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// An sdkWorker is a worker in the path's testdata/worker script. Its functions are written in the
// script's language, and reach their probes through the operations of handle.
type sdkWorker struct {
	script *script
	id     int64
	node   *mpreg.Server
	probes *probes
	proxy  *testkit.Proxy // lets one worker of the process crash
	runs   sync.Map       // run ID -> *sdkContext
}

// An sdkContext mirrors what a function in the script sees of its call. It is canceled only when the
// script says so, even after its deadline.
type sdkContext struct {
	context.Context
	cancel   context.CancelFunc
	deadline time.Time
	info     callInfo
	printed  string // the SDK's context, as its language prints it
}

func (c *sdkContext) Deadline() (time.Time, bool) { return c.deadline, !c.deadline.IsZero() }

func startSDKWorker(t *testing.T, s *script, e endpoint, probes *probes) *sdkWorker {
	w := &sdkWorker{script: s, node: e.node, probes: probes, proxy: testkit.NewProxy(t, e.urls[0])}
	w.id = s.add(w.handle)
	e.urls = []string{w.proxy.URL}
	s.do(t, "serve", e.connection(map[string]any{"worker": w.id, "marker": w.marker()}))
	t.Cleanup(func() { s.do(t, "stop", map[string]any{"worker": w.id}) })
	testkit.Eventually(t, "the worker has registered", w.registered)
	return w
}

// marker is the name of a function that only this worker has.
func (w *sdkWorker) marker() string { return fmt.Sprint("worker-", w.id) }

func (w *sdkWorker) registered() bool {
	return slices.ContainsFunc(w.node.Functions(), func(f mpreg.FunctionInfo) bool { return f.Name == w.marker() })
}

func (w *sdkWorker) handle(op string, value json.RawMessage) any {
	var args struct {
		Key       string
		Run       int64
		Info      callInfo
		Printed   string
		Error     *string
		TimeoutMS float64 `json:"timeout_ms"`
	}
	if err := json.Unmarshal(value, &args); err != nil {
		panic(err)
	}
	switch op {
	case "enter":
		ctx := &sdkContext{info: args.Info, printed: args.Printed}
		ctx.Context, ctx.cancel = context.WithCancel(context.Background())
		if args.TimeoutMS > 0 {
			ctx.deadline = time.Now().Add(time.Duration(args.TimeoutMS * float64(time.Millisecond)))
		}
		w.runs.Store(args.Run, ctx)
		w.probes.get(args.Key).report(run{ctx: ctx, host: w})
	case "canceled":
		ctx, _ := w.runs.Load(args.Run)
		ctx.(*sdkContext).cancel()
	case "wait":
		<-w.probes.get(args.Key).released.Done()
	case "release":
		w.probes.get(args.Key).release()
	case "yielded":
		w.probes.get(args.Key).yielded.Add(1)
	case "consumed":
		w.probes.get(args.Key).consumed.Add(1)
	case "input-ended":
		var end error
		if args.Error != nil {
			end = errors.New(*args.Error)
		}
		w.probes.get(args.Key).inputEnded <- end
	case "failure":
		f := registeredFailures[args.Key]
		return failure{f.code, f.err.Error(), f.details}
	default:
		panic("unknown operation " + op)
	}
	return nil
}

func (*sdkWorker) info(ctx context.Context) callInfo { return ctx.(*sdkContext).info }

func (w *sdkWorker) drain(t *testing.T) {
	w.script.do(t, "drain", map[string]any{"worker": w.id})
	testkit.Eventually(t, "the worker has unregistered", func() bool { return !w.registered() })
}

func (w *sdkWorker) crash() { w.proxy.Close() }
