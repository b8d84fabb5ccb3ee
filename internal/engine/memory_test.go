package engine

import (
	"context"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/engine/dispatch"
	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/engine/invoke"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit/allocs"
	"github.com/mpreg/mpreg/internal/wire"
)

// counter is a Responder that counts successes.
type counter struct {
	job.Receiver
	succeeded int
}

func (c *counter) Done() {}

func (c *counter) Respond(_ *wire.Response, failure *rpcerr.Error, _ bool, _ job.Carrier) {
	if failure == nil {
		c.succeeded++
	}
}

// TestPlainCallAllocatesNothing guards the boundaries between the parts, where a value escapes easily.
func TestPlainCallAllocatesNothing(t *testing.T) {
	eng := newEngine(t)
	enginetest.Register(t, envOf(eng), "f", func() {})
	r := enginetest.Request(enginetest.Command("a", "f"))
	mem := new(Memory)
	options := StartOptions{Scope: new(invoke.Scope), Scratch: make([]byte, 64)}
	responder := new(counter)
	const runs = 100
	allocations := allocs.PerRun(t, runs, func() {
		*mem = Memory{}
		e, err := eng.Prepare(new(job.OwnOrigin()), r, codec.JSON{}, mem)
		if err != nil {
			t.Fatal(err)
		}
		e.Start(t.Context(), responder, options)
	})
	if allocations != 0 || responder.succeeded != 1+runs {
		t.Errorf("%v allocations per call, and %d successes", allocations, responder.succeeded)
	}
}

func TestReusableMemory(t *testing.T) {
	eng := newEngine(t)
	result := strings.Repeat("a", 98) // 100 bytes in JSON
	enginetest.Register(t, envOf(eng), "plain", func() string { return result })
	enginetest.Register(t, envOf(eng), "context", func(context.Context) string { return result })
	enginetest.Register(t, envOf(eng), "values", func(...codec.Value) string { return result })
	for function, want := range map[string][2]bool{"plain": {true, true}, "context": {true, false}, "values": {false, false}} {
		r := enginetest.Request(enginetest.Command("a", function))
		e, err := eng.Prepare(new(job.OwnOrigin()), r, codec.JSON{}, new(Memory))
		if err != nil {
			t.Fatal(err)
		}
		e.Start(t.Context(), new(counter), StartOptions{Scratch: make([]byte, 64)})
		if got := [2]bool{e.Reuse() >= dispatch.ReuseMessage, e.Reuse() == dispatch.ReuseContext}; got != want || e.ScratchWanted() != 200 {
			t.Errorf("%s: private message and context %v, want %v; wants %d bytes of scratch", function, got, want, e.ScratchWanted())
		}
	}
}

// allowingFile is an access file that allows every call, and then runs finish.
type allowingFile struct {
	hook.AccessRules
	finish hook.Authorizer
}

func (allowingFile) PermittedLocs(hook.Caller) route.LocSet { return nil }

func (f allowingFile) Decide(hook.EntryCall) hook.Authorizer { return f.finish }

func (allowingFile) DecidePath(*hook.Path, string) hook.Authorizer { return nil }

// TestAuthorizersAndReusableMemory: a request is reused unless an authorizer has seen it, whatever an access file has seen.
func TestAuthorizersAndReusableMemory(t *testing.T) {
	allow := func(context.Context, *hook.Invocation) error { return nil }
	for name, test := range map[string]struct {
		file       hook.AccessFile
		authorizer hook.Authorizer
		private    bool
	}{
		"authorizer":          {authorizer: allow},
		"file":                {file: allowingFile{}, private: true},
		"file that logs":      {file: allowingFile{finish: allow}},
		"file and authorizer": {file: allowingFile{}, authorizer: allow},
	} {
		eng := newEngine(t)
		eng.env.Node.Options.AuthorizeEntry = test.authorizer
		eng.env.Node.Options.AccessFile = test.file
		enginetest.Register(t, envOf(eng), "f", func() {})
		r := enginetest.Request(enginetest.Command("a", "f"))
		e, err := eng.Prepare(new(job.ClientOrigin("peer", nil, nil)), r, codec.JSON{}, new(Memory))
		if err != nil {
			t.Fatal(err)
		}
		responder := new(counter)
		e.Start(t.Context(), responder, StartOptions{})
		if responder.succeeded != 1 || (e.Reuse() == dispatch.ReuseContext) != test.private || e.Reuse() == dispatch.ReuseMessage {
			t.Errorf("%s: %d successes, reuse level %d", name, responder.succeeded, e.Reuse())
		}
	}
}

func TestObserverSeesOnlyContext(t *testing.T) {
	eng := newEngine(t)
	eng.env.Node.Observers.Add(func(context.Context, hook.Event) {})
	enginetest.Register(t, envOf(eng), "f", func() {})
	e, err := eng.Prepare(new(job.OwnOrigin()), enginetest.Request(enginetest.Command("a", "f")), codec.JSON{}, new(Memory))
	if err != nil {
		t.Fatal(err)
	}
	e.Start(t.Context(), new(counter), StartOptions{})
	if e.Reuse() != dispatch.ReuseMessage {
		t.Errorf("reuse level %d, want only the message", e.Reuse())
	}
}
