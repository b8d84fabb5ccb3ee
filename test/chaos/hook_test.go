package chaos_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"

	"github.com/mpreg/mpreg"
)

// hooks are the names of the hooks of one node. Each passes what it receives to a keeper.
type hooks []string

var allHooks = hooks{"observer", "request observer", "authorizer", "entry authorizer", "interceptor", "tracer", "logger"}

// hooksOf returns the hooks of a node. A hook disables fast paths and can mask a bug in another hook's
// path, so a third of the nodes have none and a third have exactly one.
func hooksOf(seed uint64, node int) hooks {
	r := rand.New(rand.NewPCG(seed, 1<<32+uint64(node)))
	switch r.IntN(3) {
	case 0:
		return nil
	case 1:
		return hooks{allHooks[r.IntN(len(allHooks))]}
	}
	return pick(r, allHooks...)
}

// options returns the server options for the hooks, and for a logger that prints if verbose is set.
func (h hooks) options(k *keeper, verbose bool) []mpreg.ServerOption {
	log := slog.DiscardHandler
	if verbose {
		log = slog.NewTextHandler(os.Stderr, nil)
	}
	var opts []mpreg.ServerOption
	for _, name := range h {
		switch name {
		case "observer":
			opts = append(opts, mpreg.WithObserver(k.observer(name)))
		case "authorizer":
			opts = append(opts, mpreg.WithAuthorizer(k.authorizer(name)))
		case "entry authorizer":
			opts = append(opts, mpreg.WithEntryAuthorizer(k.authorizer(name)))
		case "interceptor":
			opts = append(opts, mpreg.WithInterceptors(k.intercept))
		case "tracer":
			opts = append(opts, mpreg.WithTracer(k.trace))
		case "logger":
			log = slog.NewMultiHandler(log, keepingHandler{keeper: k})
		}
	}
	return append(opts, mpreg.WithLogger(slog.New(log)))
}

// attach adds the hook that is not an option. A node does less work for an observer of only some events.
func (h hooks) attach(k *keeper, s *mpreg.Server) {
	if name := "request observer"; slices.Contains(h, name) {
		s.Observe(k.observer(name), mpreg.RequestStarted, mpreg.RequestEnded, mpreg.RequestRefused)
	}
}

func (k *keeper) observer(name string) mpreg.Observer {
	return func(ctx context.Context, e mpreg.Event) {
		k.context(ctx, name)
		k.keep(name, func() string { return fmt.Sprintln("event", e.Kind, e.Request, e.Peer, e.Command, e.Function, e.Err) })
		k.err(name, e.Err)
	}
}

func (k *keeper) authorizer(name string) mpreg.Authorizer {
	return func(ctx context.Context, in *mpreg.Invocation) error {
		k.invocation(ctx, name, in)
		return nil
	}
}

func (k *keeper) intercept(next mpreg.Invoker) mpreg.Invoker {
	return func(ctx context.Context, in *mpreg.Invocation) (mpreg.Value, error) {
		k.invocation(ctx, "interceptor", in)
		v, err := next(ctx, in)
		k.values("interceptor", v)
		k.err("interceptor", err)
		return v, err
	}
}

func (k *keeper) trace(ctx context.Context, step mpreg.Step) (context.Context, func(error)) {
	k.context(ctx, "tracer")
	k.keep("tracer", func() string { return fmt.Sprint("step ", step) })
	return ctx, func(err error) { k.err("tracer", err) }
}

// keepingHandler retains log records with their contexts, as a batching log exporter does.
type keepingHandler struct {
	keeper *keeper
	attrs  []slog.Attr
}

func (h keepingHandler) Enabled(context.Context, slog.Level) bool { return true }
func (h keepingHandler) WithGroup(string) slog.Handler            { return h }

func (h keepingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return keepingHandler{h.keeper, slices.Concat(h.attrs, attrs)}
}

func (h keepingHandler) Handle(ctx context.Context, r slog.Record) error {
	r = r.Clone()
	h.keeper.context(ctx, "logger")
	h.keeper.keep("logger", func() string { return fmt.Sprint("record ", r.Message, h.attrs, slices.Collect(r.Attrs)) })
	return nil
}
