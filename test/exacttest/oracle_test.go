package exacttest

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/hook/mirrorhook"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

func TestMain(m *testing.M) {
	registerErrors()
	testkit.Main(m)
}

// TestExactCallsEqualDirectCalls takes about a second, but runs with -short too, because no other test covers as much of -exact.
func TestExactCallsEqualDirectCalls(t *testing.T) {
	const calls = 45
	for name, provides := range map[string][]bool{"one process": {true}, "replicas": {true, true}, "split": {false, true}} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newCluster(t, provides)
			for seed := range uint64(calls + calls/3) {
				if seed >= calls {
					seed += firstAssigningSeed
				}
				client := cluster.Node(0).Server().Client()
				if name == "replicas" {
					client = client.With(mpreg.OnNode(cluster.Node(int(seed % 2)).Server().Name()))
				}
				for _, difference := range differences(t.Context(), client, seed) {
					t.Errorf("%s, %s", name, difference)
				}
			}
		})
	}
}

// A copying codec is a built-in one under another name. As a custom codec, it gets mirrors instead of the program's own values.
type copying struct{ codec.Codec }

func (c copying) Name() string { return "copying-" + c.Codec.Name() }

func (c copying) Append(dst []byte, v any) ([]byte, error) {
	if _, ok := v.(*mirrorhook.Viewed); ok {
		panic("a custom codec has got a view")
	}
	return c.Codec.Append(dst, v)
}

// The codecs usually read and write a program's own values. A mirror is the reference for that, and is itself checked against
// direct calls. The interceptor also makes all changes come back without a patch.
func TestMirrorsHaveTheSameBytes(t *testing.T) {
	for _, c := range []codec.Codec{codec.CBOR{}, codec.JSON{}} {
		synctest.Test(t, func(t *testing.T) {
			client := newCluster(t, []bool{false, true}, mpreg.WithCodec(copying{c})).Node(0).Server().Client()
			sent := func(c codec.Codec, seed uint64) (values []string) {
				recording := client.With(mpreg.UseCodec(c), mpreg.Intercept(func(next mpreg.Invoker) mpreg.Invoker {
					return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
						result, err := next(ctx, inv)
						for _, v := range inv.Args {
							values = append(values, string(v.Bytes()))
						}
						for _, key := range []string{"result", "result2", "arg2", "arg3", "arg4"} { // the paths within a map have no order
							v, _ := codec.Raw(builtIn(c), result.Bytes()).Get(key)
							values = append(values, string(v.Bytes()))
						}
						return result, err
					}
				}))
				for _, difference := range differencesIn(t.Context(), recording, seed) {
					t.Errorf("%s, %s", c.Name(), difference)
				}
				return values
			}
			for _, seed := range []uint64{0, 1, 2, 3, 4, 5, 6, 7, 8, firstAssigningSeed} {
				if diff := cmp.Diff(sent(copying{c}, seed), sent(c, seed)); diff != "" {
					t.Errorf("%s, seed %d (-mirror +own value):\n%s", c.Name(), seed, diff)
				}
			}
		})
	}
}

func builtIn(c codec.Codec) codec.Codec {
	if wrapper, ok := c.(copying); ok {
		return wrapper.Codec
	}
	return c
}

// newCluster starts a cluster whose nodes provide all services or none.
func newCluster(t *testing.T, provides []bool, opts ...mpreg.ServerOption) *mpregtest.Cluster {
	quiet := func(int) []mpreg.ServerOption {
		return append([]mpreg.ServerOption{mpreg.WithLogger(slog.New(slog.DiscardHandler))}, opts...)
	}
	return mpregtest.NewCluster(t, len(provides), mpregtest.ServerOptions(quiet), mpregtest.Setup(func(i int, s *mpreg.Server) error {
		if !provides[i] {
			return nil
		}
		return registerServices(s)
	}))
}
