package errorstest_test

import (
	"context"
	"iter"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/internal/wire"
	"github.com/mpreg/mpreg/mpregtest"
)

const messageLimit = 1 << 20

type booking struct {
	Seats int `json:"seats" validate:"min=1"`
}

func registerStatusFunctions(s *mpreg.Server) {
	text := func(n int) string { return strings.Repeat("x", n) }
	s.MustRegister("text", text)
	s.MustRegister("texts", func(n int) iter.Seq2[string, error] { return oneItem(text(n)) })
	s.MustRegister("same", func(x mpreg.Value) mpreg.Value { return x })
	s.MustRegister("book", func(booking) {})
	s.MustRegister("sum", func(map[string][]int) {})
	s.MustRegister("fail", func(code int) error { return mpreg.Errorf(mpreg.Code(code), "failed") })
	s.MustRegister("upload", firstError[string])
	s.MustRegister("relay", func(ctx context.Context, fn string, arg any) (int, error) {
		return mpreg.Call[int](ctx, mpreg.FromContext(ctx), fn, arg)
	})
	s.MustRegister("reject", func(ctx context.Context) error {
		_, err := mpreg.Call[int](ctx, mpreg.FromContext(ctx), "text", 1)
		return mpreg.Errorf(mpreg.InvalidArgument, "not a numeric field: %w", err)
	})
}

func oneItem(item string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) { yield(item, nil) }
}

func firstError[T any](items iter.Seq2[T, error]) error {
	for _, err := range items {
		if err != nil {
			return err
		}
	}
	return nil
}

// statusNode returns a node whose peer has the functions above.
func statusNode(t *testing.T) *mpregtest.Node {
	t.Helper()
	limit := func(_ int, cfg *mpreg.Config) { cfg.MaxMessageBytes = messageLimit }
	cluster := mpregtest.NewCluster(t, 2, mpregtest.Config(limit))
	registerStatusFunctions(cluster.Node(1).Server())
	cluster.WaitConverged()
	return cluster.Node(0)
}

func checkStatus(t *testing.T, name string, err error, code mpreg.Code, want int) {
	t.Helper()
	if got := mpreg.HTTPStatus(err); got != want || nodetest.AsError(t, err).Code != code {
		t.Errorf("%s: got status %d for %v; want %d and the code %v", name, got, err, want, code)
	}
}

func TestStatusOfCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		client := statusNode(t).Client()
		call := func(fn string, args ...any) error {
			_, err := mpreg.Call[int](ctx, client, fn, args...)
			return err
		}
		const outdated = mpreg.Def[func(context.Context, int) (int, error)]("text")
		_, boundErr := outdated.Bind(client)(ctx, 1)
		for name, err := range map[string]error{
			"Call":      call("text", 1),
			"Def.Bind":  boundErr,
			"Def.Check": outdated.Check(ctx, client),
			"Stream":    firstError(mpreg.Stream[int](ctx, client, "texts", 1)),
			"CallAll":   firstError(mpreg.CallAll[int](ctx, client, "text", 1)),
			"nested":    call("relay", "text", 1),
		} {
			checkStatus(t, name, err, mpreg.InvalidArgument, 500)
		}
		checkStatus(t, "wrong argument", call("text", "x"), mpreg.InvalidArgument, 400)
		checkStatus(t, "wrong nested argument", call("relay", "text", "x"), mpreg.InvalidArgument, 400)
		checkStatus(t, "own InvalidArgument", call("reject"), mpreg.InvalidArgument, 400)
		checkStatus(t, "own NotFound", call("relay", "fail", int(mpreg.NotFound)), mpreg.NotFound, 404)

		const size = 2 * messageLimit
		large := strings.Repeat("x", size)
		checkStatus(t, "large result", call("text", size), mpreg.ResourceExhausted, 500)
		checkStatus(t, "large nested list", call("relay", "texts", size), mpreg.ResourceExhausted, 500)
		checkStatus(t, "large item", firstError(client.Stream(ctx, "texts", size)), mpreg.ResourceExhausted, 500)
		checkStatus(t, "large argument", call("text", large), mpreg.ResourceExhausted, 413)
		checkStatus(t, "large input item", call("upload", oneItem(large)), mpreg.ResourceExhausted, 413)
	})
}

func TestStatusOfGraphs(t *testing.T) {
	const text = mpreg.Def[func(context.Context, int) (string, error)]("text")
	synctest.Test(t, func(t *testing.T) {
		node := statusNode(t)
		client := node.Client()
		for _, test := range []struct {
			name  string
			want  int
			build func(r *mpreg.Request)
		}{
			{"missing field", 500, func(r *mpreg.Request) { r.Add("text", r.Add("same", booking{}).Field("id")) }},
			{"not a list", 500, func(r *mpreg.Request) { r.Add("text", r.Add("text", 1).Each()) }},
			{"not a key", 500, func(r *mpreg.Request) { r.Add("text", 1).Key(r.Add("same", true)) }},
			{"wrong result", 500, func(r *mpreg.Request) { r.Add("text", r.Add("text", 1)) }},
			{"wrong element", 500, func(r *mpreg.Request) { r.Add("text", r.Add("texts", 1).Each()) }},
			{"wrong element beside others", 500, func(r *mpreg.Request) { r.Add("text", r.Add("same", []any{1, 2, "x"}).Each()) }},
			{"wrong literal beside elements", 400, func(r *mpreg.Request) { r.Add("relay", 1, r.Add("same", []int{1, 2, 3}).Each()) }},
			{"wrong input", 500, func(r *mpreg.Request) { r.Add("upload", r.Add("same", []int{1})) }},
			{"wrong input item", 500, func(r *mpreg.Request) { r.Add("upload", []any{"x", r.Add("same", 1)}) }},
			{"wrong literal item", 400, func(r *mpreg.Request) { r.Add("upload", []any{1, r.Add("same", "x")}) }},
			{"wrong keyword", 500, func(r *mpreg.Request) { r.Add("book", mpreg.Kwargs{"seats": r.Add("text", 1)}) }},
			{"wrong typed result", 500, func(r *mpreg.Request) { text.Add(r, text.Add(r, 1)) }},
			{"wrong typed literal", 400, func(r *mpreg.Request) { text.Add(r, "x") }},
			{"wrong literal", 400, func(r *mpreg.Request) { r.Add("relay", 1, r.Add("text", 1)) }},
			{"failed validation", 400, func(r *mpreg.Request) { r.Add("book", r.Add("same", booking{})) }},
		} {
			r := mpreg.NewRequest()
			test.build(r)
			_, err := client.Do(t.Context(), r)
			checkStatus(t, test.name, err, mpreg.InvalidArgument, test.want)
			_, err = node.Server().Client().Do(t.Context(), r)
			checkStatus(t, test.name+" in process", err, mpreg.InvalidArgument, test.want)
		}

		r := mpreg.NewRequest()
		first := r.Add("same", 1)
		last := r.Add("text", first)
		response, err := client.Do(t.Context(), r)
		if err != nil {
			t.Fatal(err)
		}
		_, err = mpreg.Get[int](response, first)
		checkStatus(t, "intermediate result", err, mpreg.NotFound, 500)
		_, err = mpreg.Get[int](response, last)
		checkStatus(t, "Get", err, mpreg.InvalidArgument, 500)
	})
}

// The function echo returns the user's own data, whereas another function may be at fault for what it returns.
func TestStatusOfEchoedLiterals(t *testing.T) {
	each := func(r *mpreg.Request, list *mpreg.Command) { r.Add("text", list.Each()) }
	twice := func(r *mpreg.Request, list *mpreg.Command) {
		each(r, list)
		each(r, list)
	}
	synctest.Test(t, func(t *testing.T) {
		node := statusNode(t)
		for _, test := range []struct {
			name string
			data any
			use  func(r *mpreg.Request, data *mpreg.Command)
			code mpreg.Code
			want int
		}{
			{"not a list", "x", each, mpreg.InvalidArgument, 400},
			{"wrong element", []any{1, "x"}, each, mpreg.InvalidArgument, 400},
			{"too many elements", make([]int, wire.MaxElements+1), each, mpreg.ResourceExhausted, 413},
			{"too many elements in all", make([]int, wire.MaxElements/2+1), twice, mpreg.ResourceExhausted, 413},
			{"missing list", booking{}, func(r *mpreg.Request, c *mpreg.Command) { r.Add("text", c.Field("ids").Each()) }, mpreg.InvalidArgument, 400},
			{"missing field", []booking{{}}, func(r *mpreg.Request, c *mpreg.Command) { r.Add("text", c.Each().Field("id")) }, mpreg.InvalidArgument, 400},
			{"wrong argument", "x", func(r *mpreg.Request, c *mpreg.Command) { r.Add("text", c) }, mpreg.InvalidArgument, 400},
			{"not a key", true, func(r *mpreg.Request, c *mpreg.Command) { r.Add("text", 1).Key(c) }, mpreg.InvalidArgument, 400},
		} {
			check := func(source string, want int, add func(r *mpreg.Request) *mpreg.Command) {
				r := mpreg.NewRequest()
				test.use(r, add(r))
				_, err := node.Client().Do(t.Context(), r)
				checkStatus(t, test.name+" from "+source, err, test.code, want)
			}
			check("echo", test.want, func(r *mpreg.Request) *mpreg.Command { return r.Add("echo", test.data) })
			check("a function", 500, func(r *mpreg.Request) *mpreg.Command { return r.Add("same", test.data) })
			check("an echoed result", 500, func(r *mpreg.Request) *mpreg.Command { return r.Add("echo", r.Add("same", test.data)) })
		}
	})
}

func TestStatusOfPartOfArgument(t *testing.T) {
	type lists = map[string][]any
	synctest.Test(t, func(t *testing.T) {
		client := statusNode(t).Client()
		for _, test := range []struct {
			name    string
			literal lists
			place   string
			result  any
			want    int
		}{
			{"wrong field", lists{}, "/args/0/a", "x", 500},
			{"wrong element", lists{"a": {1, 2}}, "/args/0/a/1", "x", 500},
			{"wrong part of the result", lists{}, "/args/0/a", []any{1, "x"}, 500},
			{"key with separators", lists{}, "/args/0/a.b[0]~1", "x", 500},
			{"empty key", lists{}, "/args/0/", "x", 500},
			{"wrong literal whose key resembles a path", lists{"a.b": {"x"}}, "/args/0/a", []int{1}, 400},
			{"wrong literal with a huge key", lists{strings.Repeat("a", 1<<16): {"x"}}, "/args/0/a", []int{1}, 400},
			{"wrong literal in the same list", lists{"a": {"x", 2}}, "/args/0/a/1", 1, 400},
			{"wrong literal with a longer key", lists{"ab": {"x"}}, "/args/0/a", []int{1}, 400},
		} {
			r := mpreg.NewRequest()
			r.Add("sum", test.literal).Put(test.place, r.Add("same", test.result))
			_, err := client.Do(t.Context(), r)
			checkStatus(t, test.name, err, mpreg.InvalidArgument, test.want)
		}
	})
}
