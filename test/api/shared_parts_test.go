package mpreg_test

import (
	"errors"
	"iter"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

const sharedPartsLimit = 1 << 20

type fork struct{ Left, Right *fork }

// sharingValues are small in memory, and have encodings of gigabytes or more.
func sharingValues() map[string]any {
	var (
		structs *fork
		lists   = []any{1}
		objects = map[string]any{}
		typed   = map[int]any{}
	)
	for range 40 {
		structs, lists = &fork{structs, structs}, []any{lists, lists}
		objects, typed = map[string]any{"a": objects, "b": objects}, map[int]any{0: strings.Repeat("x", 60), 1: typed, 2: typed}
	}
	return map[string]any{
		"structs": structs, "lists": lists, "objects": objects, "typed maps": typed,
		"strings": slices.Repeat([]string{strings.Repeat("x", 100_000)}, 20_000),
		"bytes":   slices.Repeat([][]byte{make([]byte, 100_000)}, 20_000),
		"values":  slices.Repeat([]mpreg.Value{codec.Raw(nil, []byte(`"`+strings.Repeat("x", 100_000)+`"`))}, 20_000),
	}
}

func sharedPartsCluster(t *testing.T, values map[string]any) *mpregtest.Cluster {
	t.Helper()
	quiet := func(int) []mpreg.ServerOption {
		return []mpreg.ServerOption{mpreg.WithLogger(slog.New(slog.DiscardHandler))}
	}
	return mpregtest.NewCluster(t, 1, mpregtest.ServerOptions(quiet),
		mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.MaxMessageBytes = sharedPartsLimit }),
		mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			return errors.Join(
				s.Register("get", func(name string) any { return values[name] }),
				s.Register("watch", func(name string) iter.Seq2[any, error] { return streamOfOne(values[name]) }),
				s.Register("drain", func(items iter.Seq2[any, error]) (err error) {
					for _, err = range items {
						continue
					}
					return err
				}))
		}))
}

func streamOfOne(x any) iter.Seq2[any, error] {
	return func(yield func(any, error) bool) { yield(x, nil) }
}

func TestSharedPartsStopAtTheLimit(t *testing.T) {
	values := sharingValues()
	cluster := sharedPartsCluster(t, values)
	for name, value := range values {
		for _, c := range []codec.Codec{codec.JSON{}, codec.CBOR{}} {
			remote, local := cluster.Client().With(mpreg.UseCodec(c)), cluster.Node(0).Server().Client().With(mpreg.UseCodec(c))
			graph := mpreg.NewRequest()
			graph.Add("echo", value)
			for way, call := range map[string]func() (any, error){
				"result":       func() (any, error) { return remote.Call(t.Context(), "get", name) },
				"local result": func() (any, error) { return local.Call(t.Context(), "get", name) },
				"item":         func() (any, error) { return remote.Call(t.Context(), "watch", name) },
				"argument":     func() (any, error) { return local.Call(t.Context(), "echo", value) },
				"input":        func() (any, error) { return local.Call(t.Context(), "drain", streamOfOne(value)) },
				"literal":      func() (any, error) { return local.Do(t.Context(), graph) },
			} {
				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)
				_, err := call()
				runtime.ReadMemStats(&after)
				if err == nil || !strings.Contains(err.Error(), "repeats shared parts") {
					t.Errorf("%s as %s in %s: got %.300v, want an error about shared parts", name, way, c.Name(), err)
				}
				if way != "input" && !errors.Is(err, mpreg.ResourceExhausted) {
					t.Errorf("%s as %s in %s: got %.300v, want ResourceExhausted", name, way, c.Name(), err)
				}
				if took := after.TotalAlloc - before.TotalAlloc; took > 32*sharedPartsLimit {
					t.Errorf("%s as %s in %s allocated %d MiB", name, way, c.Name(), took>>20)
				}
			}
		}
	}
}

func TestSharedPartsPassBelowTheLimit(t *testing.T) {
	type row struct {
		ID    int
		Owner *string
	}
	rows := make([]row, sharedPartsLimit/50)
	owner := "shared, but short"
	for i := range rows {
		rows[i] = row{i, &owner}
	}
	small := &fork{}
	for range 10 {
		small = &fork{small, small}
	}
	client := sharedPartsCluster(t, map[string]any{"rows": rows, "small": small}).Node(0).Server().Client()
	got, err := mpreg.Call[[]row](t.Context(), client, "get", "rows")
	testkit.Must(t, err)
	if last := len(rows) - 1; len(got) != len(rows) || got[last].ID != last || *got[last].Owner != owner {
		t.Errorf("got %d of %d rows", len(got), len(rows))
	}
	if tree, err := mpreg.Call[*fork](t.Context(), client, "get", "small"); err != nil || tree.Left.Right == nil {
		t.Errorf("a value that repeats its parts below the limit: got %v", err)
	}
}
