package errorstest_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"math"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

const (
	noRows   = "sql: no rows in result set"
	noTea    = `{"sku":"tea","left":18446744073709551615}`
	oneToTen = `{"Min":1,"Max":10}; {"Min":1,"Max":10}` // as a value and as a pointer
	miss     = "mpreg: code 3001: cache miss"
)

var errTea = &stockError{"tea", math.MaxUint64}

func withData(code mpreg.Code, data any) error {
	return &mpreg.Error{Code: code, Message: "explicit", Details: map[string]any{"data": data}}
}

// A failure is an error that a function returns, with what its callers must find.
type failure struct {
	err     error
	code    mpreg.Code
	matches string
}

var failures = map[string]failure{
	"sentinel":         {sql.ErrNoRows, 2001, noRows},
	"wrapped":          {fmt.Errorf("user 7: %w", sql.ErrNoRows), 2001, noRows},
	"formatted":        {errors.New(sql.ErrNoRows.Error()), mpreg.Failed, ""},
	"Is method":        {syscall.ENOENT, 2007, "file does not exist"},
	"end of file":      {io.EOF, 2008, "EOF"},
	"own timeout":      {context.DeadlineExceeded, 2009, "context deadline exceeded"},
	"pointer type":     {fmt.Errorf("checkout: %w", errTea), 2002, noTea},
	"value type":       {rangeError{1, 10}, 2003, oneToTen},
	"pointer to value": {&rangeError{1, 10}, 2003, oneToTen},
	"slice type":       {fieldsError{"name", "age"}, 2004, `["name","age"]`},
	"empty type":       {&emptyError{}, 2005, "{}"},
	"error field": {
		&fs.PathError{Op: "open", Path: "a", Err: fs.ErrNotExist}, 2006, "file does not exist; open a: file does not exist",
	},
	"joined":              {errors.Join(rangeError{1, 10}, errUnlisted, errTea, sql.ErrNoRows), 2001, noRows + "; " + noTea + "; " + oneToTen},
	"two of a type":       {errors.Join(errTea, &stockError{SKU: "milk"}), 2002, noTea},
	"protocol code":       {mpreg.Errorf(mpreg.NotFound, "%w, %w", sql.ErrNoRows, errTea), mpreg.NotFound, noRows + "; " + noTea},
	"application code":    {mpreg.Errorf(3002, "%w", errTea), 3002, noTea},
	"same code":           {mpreg.Errorf(2002, "%w", errTea), 2002, noTea},
	"wrapped code":        {fmt.Errorf("%w: %w", mpreg.InvalidArgument, errTea), mpreg.InvalidArgument, noTea},
	"registered Error":    {errNoUser, mpreg.NotFound, "mpreg: not_found: no such user"},
	"same protocol code":  {mpreg.Errorf(mpreg.NotFound, "no such user"), mpreg.NotFound, ""},
	"unregistered Error":  {errMiss, 3001, miss},
	"Error in Error":      {mpreg.Errorf(3002, "%w", errMiss), 3002, miss},
	"Error and sentinel":  {errors.Join(sql.ErrNoRows, errMiss), 3001, noRows + "; " + miss},
	"code of sentinel":    {mpreg.Code(2001), 2001, noRows},
	"code with data":      {withData(2002, errTea), 2002, noTea},
	"code without data":   {mpreg.Errorf(2002, "no data"), 2002, ""},
	"data of wrong type":  {withData(2002, map[string]any{"left": "few"}), 2002, ""},
	"data of other type":  {withData(2002, map[string]any{"color": "red"}), 2002, ""},
	"nil pointer":         {errors.Join(errUnlisted, (*anyError)(nil)), 2011, ""},
	"unencodable":         {&anyError{math.NaN()}, 2011, ""},
	"invalid UTF-8":       {&anyError{"\xff"}, 2011, ""},
	"marshaler panics":    {&anyError{explosive{}}, 2011, ""},
	"unmarshaler panics":  {&undecodableError{1}, 2012, ""},
	"partly encodable":    {errors.Join(&anyError{make(chan int)}, errTea), 2002, noTea},
	"malformed wraps key": {&mpreg.Error{Code: 3002, Details: map[string]any{"wraps": []any{1, map[string]any{"code": "x"}}}}, 3002, ""},
}

func fail(name string) error { return failures[name].err }

func failAfterItem(name string) iter.Seq2[int, error] {
	return func(yield func(int, error) bool) { _ = yield(1, nil) && yield(0, fail(name)) }
}

// nest calls itself on each of the nodes in turn, and then fail.
func nest(ctx context.Context, name string, nodes []string) error {
	c := mpreg.FromContext(ctx)
	if len(nodes) == 0 {
		return errorOf(c.Call(ctx, "fail", name))
	}
	err := errorOf(c.With(mpreg.OnNode(nodes[0])).Call(ctx, "nest", name, nodes[1:]))
	if len(nodes)%2 == 0 {
		return fmt.Errorf("calling %s: %w", nodes[0], err)
	}
	return err
}

func errorOf[T any](_ T, err error) error { return err }

func lastError[T any](items iter.Seq2[T, error]) (err error) {
	for _, err = range items {
		continue
	}
	return err
}

// leftOut sends a request and returns the error of its optional command.
func leftOut(ctx context.Context, c *mpreg.Client, r *mpreg.Request, cmd *mpreg.Command) error {
	resp, err := c.Do(ctx, r)
	if err != nil {
		return errors.New("the request failed: " + err.Error())
	}
	return resp.Err(cmd)
}

// ways are the ways in which the error of the function fail reaches a caller.
var ways = map[string]func(ctx context.Context, c *mpreg.Client, name string) error{
	"call": func(ctx context.Context, c *mpreg.Client, name string) error {
		return errorOf(c.Call(ctx, "fail", name))
	},
	"hedged": func(ctx context.Context, c *mpreg.Client, name string) error {
		return errorOf(c.With(mpreg.Hedge(time.Millisecond)).Call(ctx, "fail slowly", name))
	},
	"stream": func(ctx context.Context, c *mpreg.Client, name string) error {
		return lastError(c.Stream(ctx, "fail after item", name))
	},
	"collected stream": func(ctx context.Context, c *mpreg.Client, name string) error {
		return errorOf(c.Call(ctx, "fail after item", name))
	},
	"every node": func(ctx context.Context, c *mpreg.Client, name string) error {
		return lastError(c.CallAll(ctx, "fail", name))
	},
	"stub": func(ctx context.Context, c *mpreg.Client, name string) error {
		var stub func(context.Context, string) error
		if err := mpreg.Bind(c, "fail", &stub); err != nil {
			return err
		}
		return stub(ctx, name)
	},
	"nested": func(ctx context.Context, c *mpreg.Client, name string) error {
		return errorOf(c.Call(ctx, "nest", name, []string{"node-0", "node-1", "node-1"}))
	},
	"event": func(ctx context.Context, c *mpreg.Client, name string) (err error) {
		_, _ = c.With(mpreg.OnEvent(func(e mpreg.Event) { err = e.Err })).Call(ctx, "fail", name)
		return err
	},
	"graph": func(ctx context.Context, c *mpreg.Client, name string) error {
		r := mpreg.NewRequest()
		r.Add("echo", r.Add("fail", r.Add("echo", name)))
		return errorOf(c.Do(ctx, r))
	},
	"optional": func(ctx context.Context, c *mpreg.Client, name string) error {
		r := mpreg.NewRequest()
		return leftOut(ctx, c, r, r.Add("fail", name).Optional(0, nil))
	},
	"input of optional": func(ctx context.Context, c *mpreg.Client, name string) error {
		r := mpreg.NewRequest()
		r.Add("echo", r.Add("fail", name)).Optional(0, nil)
		return errorOf(c.Do(ctx, r))
	},
	"shards": func(ctx context.Context, c *mpreg.Client, name string) error {
		r := mpreg.NewRequest()
		return leftOut(ctx, c, r, r.Add("fail", name).AtEach("shard=*").Optional(0, nil))
	},
	"elements": func(ctx context.Context, c *mpreg.Client, name string) error {
		r := mpreg.NewRequest()
		return leftOut(ctx, c, r, r.Add("fail", r.Add("echo", []string{name, name}).Each()).Optional(0, nil))
	},
}

// newCluster starts three nodes. Node 0 lacks the failing functions, so it relays their calls.
func newCluster(t *testing.T, opts ...mpreg.ServerOption) *mpregtest.Cluster {
	options := mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return opts })
	return mpregtest.NewCluster(t, 3, options, mpregtest.Setup(func(i int, s *mpreg.Server) error {
		s.MustRegister("nest", nest)
		if i > 0 {
			s.MustRegister("fail", fail)
			s.MustRegister("fail", fail, fmt.Sprint("shard=", i))
			s.MustRegister("fail after item", failAfterItem)
			s.MustRegister("fail slowly", mpreg.Func(func(name string) error {
				testkit.Pass(5 * time.Millisecond)
				return fail(name)
			}, mpreg.Idempotent()))
		}
		return nil
	}))
}

func clients(c *mpregtest.Cluster, opts ...mpreg.ClientOption) map[string]*mpreg.Client {
	return map[string]*mpreg.Client{
		"in process":         c.Node(1).Server().Client(),
		"in process relayed": c.Node(0).Server().Client(),
		"direct":             c.Node(1).Client(opts...),
		"relayed":            c.Node(0).Client(append(opts, mpreg.WithCodec(codec.CBOR{}))...),
	}
}

func wantFailure(t *testing.T, where, name string, err error) {
	t.Helper()
	want := failures[name]
	if code, got := nodetest.AsError(t, err).Code, matches(err); code != want.code || got != want.matches {
		t.Errorf("%s, %s: got code %d matching %q, want %d matching %q: %v", where, name, code, got, want.code, want.matches, err)
	}
}

func TestSameErrorOnEveryPath(t *testing.T) {
	testkit.Slow(t)
	wrap := mpreg.WithInterceptors(func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			v, err := next(ctx, inv)
			if err != nil {
				err = fmt.Errorf("intercepted: %w", err)
			}
			return v, err
		}
	})
	pass := mpreg.WithInterceptors(func(next mpreg.Invoker) mpreg.Invoker { return next })
	for profile, option := range map[string]mpreg.Option{"bare": mpreg.WithLogger(testkit.Quiet), "passed on": pass, "wrapped": wrap} {
		t.Run(profile, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for caller, c := range clients(newCluster(t, option), option) {
					for way, call := range ways {
						for name := range failures {
							wantFailure(t, caller+", "+way, name, call(t.Context(), c, name))
						}
					}
				}
			})
		})
	}
}

// TestInterceptors checks the errors that a node's interceptor sees, and those that interceptors return.
func TestInterceptors(t *testing.T) {
	intercept := func(where string) mpreg.Option {
		return mpreg.WithInterceptors(func(next mpreg.Invoker) mpreg.Invoker {
			return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
				if name, ok := inv.Headers[where]; ok {
					return mpreg.Value{}, fail(name)
				}
				v, err := next(ctx, inv)
				if name, ok := inv.Headers["expect"]; ok {
					wantFailure(t, "seen by the "+where, name, err)
				}
				return v, err
			}
		})
	}
	synctest.Test(t, func(t *testing.T) {
		cluster := newCluster(t, intercept("node"))
		for caller, c := range clients(cluster, intercept("client")) {
			for name := range failures {
				wantFailure(t, caller, name, errorOf(c.With(mpreg.Header("expect", name)).Call(t.Context(), "fail", name)))
				wantFailure(t, caller+", from the node's interceptor", name, errorOf(c.With(mpreg.Header("node", name)).Call(t.Context(), "fail", "")))
			}
		}
		c := cluster.Client(intercept("client")).With(mpreg.Header("client", "wrapped"))
		wantFailure(t, "from the client's interceptor", "wrapped", errorOf(c.Call(t.Context(), "fail", "")))
	})
}

// TestRejections checks errors that keep the function from starting.
func TestRejections(t *testing.T) {
	authorize := func(_ context.Context, inv *mpreg.Invocation) error { return fail(inv.Headers["deny"]) }
	for _, option := range []mpreg.ServerOption{mpreg.WithAuthorizer(authorize), mpreg.WithEntryAuthorizer(authorize)} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newCluster(t, option)
			for caller, c := range map[string]*mpreg.Client{"direct": cluster.Node(1).Client(), "relayed": cluster.Node(0).Client()} {
				for name, code := range map[string]mpreg.Code{"pointer type": mpreg.PermissionDenied, "protocol code": mpreg.NotFound} {
					err := errorOf(c.With(mpreg.Header("deny", name)).Call(t.Context(), "fail", ""))
					if e := nodetest.AsError(t, err); e.Code != code || e.Executed != mpreg.ExecutedNo || matches(err) != failures[name].matches {
						t.Errorf("%s, %s: %v matches %q", caller, name, err, matches(err))
					}
				}
			}
		})
	}
}

// sku is a parameter that rejects every argument.
type sku string

func (*sku) UnmarshalText([]byte) error { return errTea }

func TestErrorOfUnmarshaler(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	s.MustRegister("order", func(sku) {})
	for _, c := range []*mpreg.Client{s.Client(), nodetest.Connect(t, s.URL())} {
		if _, err := c.Call(t.Context(), "order", "tea"); !errors.Is(err, mpreg.InvalidArgument) || matches(err) != noTea {
			t.Errorf("%v matches %q", err, matches(err))
		}
	}
}

func TestLargeData(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	s.MustRegister("fail", func(n int) error { return &anyError{strings.Repeat("x", n-len(`{"Value":""}`))} })
	for _, c := range []*mpreg.Client{s.Client(), nodetest.Connect(t, s.URL())} {
		for size, want := range map[int]bool{1 << 20: true, 1<<20 + 1: false} {
			_, err := c.Call(t.Context(), "fail", size)
			if _, got := errors.AsType[*anyError](err); got != want || !errors.Is(err, mpreg.Code(2011)) {
				t.Errorf("%d bytes: errors.As is %v for %v", size, got, err)
			}
		}
	}
}

// TestWideFanOut checks that the data of many errors does not push a response over the message limit.
func TestWideFanOut(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{MaxMessageBytes: 1 << 20})
	s.MustRegister("fail", func(int) error { return &anyError{strings.Repeat("x", 20<<10)} })
	r := mpreg.NewRequest()
	each := r.Add("fail", r.Add("echo", make([]int, 100)).Each()).Optional(0, nil)
	resp, err := nodetest.Connect(t, s.URL()).Do(t.Context(), r)
	testkit.Must(t, err)
	if _, ok := errors.AsType[*anyError](resp.Err(each)); !ok || len(resp.Missing(each)) != 100 {
		t.Errorf("errors.As is %v, and %d elements are missing", ok, len(resp.Missing(each)))
	}
	for _, out := range resp.LeftOut {
		if out.Err.Code != 2011 {
			t.Errorf("element %s: %v", out.Loc, out.Err)
		}
	}
}
