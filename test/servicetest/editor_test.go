package servicetest

import (
	"context"
	"encoding/base64"
	"errors"
	"io"
	"iter"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/exact"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

type editor struct{}

func (e editor) register(s *mpreg.Server) error { return RegisterEditor(s, e) }

func (editor) Transfer(_ context.Context, from, to *Wallet, cents int) error {
	from.Cents -= cents
	to.Cents += cents
	if from.Cents < 0 {
		return &overdraftError{Money(-from.Cents)}
	}
	return nil
}

func (editor) Pay(_ context.Context, wallets ...*Wallet) (total int, _ error) {
	for _, w := range wallets {
		total, w.Cents = total+w.Cents, 0
	}
	slices.Reverse(wallets)
	return total, nil
}

func (editor) Add(_ context.Context, to, from []int) error {
	for i := range min(len(to), len(from)) {
		to[i] += from[i]
	}
	return nil
}

func (editor) Merge(_ context.Context, to, from map[string]int) error {
	for key, n := range from {
		to[key] += n
		delete(from, key)
	}
	return nil
}

func (e editor) Sort(ctx context.Context, thread *Comment) error {
	slices.SortFunc(thread.Replies, func(a, b *Comment) int { return b.Votes - a.Votes })
	for _, reply := range thread.Replies {
		_ = e.Sort(ctx, reply)
	}
	return nil
}

func (editor) Update(_ context.Context, update Update) (Update, error) { return update, nil }

func (editor) Deposit(_ context.Context, wallet *Wallet, coins iter.Seq2[Coin, error]) (count int, _ error) {
	for coin, err := range coins {
		if err != nil {
			return count, err
		}
		wallet.Cents += coin.Cents
		count++
	}
	return count, nil
}

func (editor) Copy(_ context.Context, wallet *Wallet, from io.Reader) (int64, error) {
	count, err := io.Copy(io.Discard, from)
	wallet.Cents -= int(count)
	return count, err
}

func TestSharedMemoryAmongChangeableArguments(t *testing.T) {
	inBothLayouts(t, editor{}.register, func(ctx context.Context, t *testing.T) {
		client, wallet, list, counts := EditorClient{}, &Wallet{100}, []int{1, 2, 3, 4}, map[string]int{"a": 1}
		reply, cycle := new(Comment), new(Comment)
		cycle.Replies = []*Comment{cycle}
		_, variadic := client.Pay(ctx, wallet, new(Wallet), wallet)
		for name, err := range map[string]error{
			"pointer": client.Transfer(ctx, wallet, wallet, 10), "variadic": variadic,
			"slice": client.Add(ctx, list, list), "overlap": client.Add(ctx, list[:3], list[2:]), "map": client.Merge(ctx, counts, counts),
			"within one": client.Sort(ctx, &Comment{Replies: []*Comment{reply, reply}}), "cycle": client.Sort(ctx, cycle),
		} {
			testkit.WantError(t, name, err, mpreg.InvalidArgument, mpreg.ExecutedNo)
		}
		wantEqual(t, "the arguments", []any{wallet.Cents, list, counts}, []any{100, []int{1, 2, 3, 4}, map[string]int{"a": 1}})

		pair, merged := [2]Wallet{{100}, {0}}, map[string]int{"a": 1}
		testkit.Must(t, errors.Join(client.Transfer(ctx, &pair[0], &pair[1], 10), client.Add(ctx, list[:2], list[2:]), client.Add(ctx, list[:0], list[:0]),
			client.Merge(ctx, merged, counts), client.Merge(ctx, nil, nil)))
		wantEqual(t, "neighbors", []any{pair, list, merged, counts}, []any{[2]Wallet{{90}, {10}}, []int{4, 6, 3, 4}, map[string]int{"a": 2}, map[string]int{}})
	})
}

func TestVariadicArgumentsChange(t *testing.T) {
	inBothLayouts(t, editor{}.register, func(ctx context.Context, t *testing.T) {
		a, b := &Wallet{1}, &Wallet{2}
		wallets := []*Wallet{a, b}
		total, err := EditorClient{}.Pay(ctx, wallets...)
		wantEqual(t, "the call", []any{total, err, *a, *b}, []any{3, nil, Wallet{}, Wallet{}})

		// The provider has the same elements, so it can tell that they have moved.
		if wallets[0] != b || wallets[1] != a {
			t.Error("the wallets have not changed places")
		}
	})
}

func TestSortedTreeStaysLinear(t *testing.T) {
	const depth = 20
	thread := func() *Comment {
		top := new(Comment)
		for range depth {
			top = &Comment{Replies: []*Comment{{Votes: -2}, top, {Votes: 1}}}
		}
		return top
	}
	inBothLayouts(t, editor{}.register, func(ctx context.Context, t *testing.T) {
		got, want := thread(), thread()
		best := got.Replies[2]
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		testkit.Must(t, errors.Join(EditorClient{}.Sort(ctx, got), editor{}.Sort(ctx, want)))
		runtime.ReadMemStats(&after)
		wantEqual(t, "the thread", []any{got, got.Replies[0] == best}, []any{want, true})
		if used := after.TotalAlloc - before.TotalAlloc; used > 8<<20 {
			t.Errorf("sorting %d comments allocated %d bytes", 3*depth, used)
		}
	})
}

func TestPointerToNothingStaysAPointer(t *testing.T) {
	inBothLayouts(t, editor{}.register, func(ctx context.Context, t *testing.T) {
		for _, want := range []Update{
			{}, {Tags: new([]string(nil))}, {Tags: &[]string{}}, {Note: new((*string)(nil))}, {Note: new(new(""))},
			{Raw: []byte("null")}, {Raw: []byte(`{"b": 1.50, "a": 1e3}`)},
		} {
			got, err := EditorClient{}.Update(ctx, want)
			wantEqual(t, "the update", []any{got, err}, []any{want, nil})
			gives(want, func(r *request) *command { return EditorUpdate.Add(r, EditorUpdate.Add(r, want)) })(t, mpreg.FromContext(ctx))
			calls(want, "", string(EditorUpdate), want)(t, mpreg.FromContext(ctx))
		}
	})
}

func TestOtherCallersGetThePublicResult(t *testing.T) {
	s := mpregtest.NewCluster(t, 1, mpregtest.Setup(registerDepot)).Node(0).Server()
	testkit.Must(t, errors.Join(editor{}.register(s), RegisterBank(s, bank{})))
	for _, c := range []struct{ function, body, want string }{
		{"editor.Pay", `[{"cents": 1}, {"cents": 2}]`, `3`},
		{"editor.Sort", `[{"Replies": [{"Votes": 1}, {"Votes": 2}]}]`, `{"Votes":0,"Replies":[{"Votes":2,"Replies":null},{"Votes":1,"Replies":null}]}`},
		{"editor.Transfer", `{"from": {"cents": 5}, "to": {}, "cents": 2}`, `{"from":{"cents":3},"to":{"cents":2}}`},
		{"editor.Transfer", `[{}, {}, 0]`, `{"from":{"cents":0},"to":{"cents":0}}`},
		{"editor.Update", `[{"tags": [], "raw": [1, 2]}]`, `{"tags":[],"raw":[1,2]}`},
		{"bank.Echo", `[{"Omitted": []}, 1, 2]`, `{"Rest":[1,2],"Any":null}`},
		{"parcels.Enqueue", `[{}]`, `null`},
		{"rates.Next", `"packed"`, `"shipped"`},
	} {
		status, got := post(t, s, "", c.function, c.body)
		wantEqual(t, c.function, []any{status, got}, []any{http.StatusOK, c.want})
	}
	if _, got := post(t, s, "", "editor.Transfer", `[{}, {}, 1]`); !strings.Contains(got, "overdraft") || strings.Contains(got, outputDetail) {
		t.Errorf("got %s, want only the error", got)
	}
}

func TestOutputBesideFailedInput(t *testing.T) {
	coins := func(last Coin, failure error) iter.Seq2[Coin, error] {
		return func(yield func(Coin, error) bool) {
			if yield(Coin{5}, nil) && yield(Coin{10}, nil) {
				yield(last, failure)
			}
		}
	}
	inBothLayouts(t, editor{}.register, func(ctx context.Context, t *testing.T) {
		wallet := new(Wallet)
		count, err := EditorClient{}.Deposit(ctx, wallet, coins(Coin{0}, nil))
		wantText(t, err, `"min=1"`)
		wantEqual(t, "beside an invalid item", []any{count, wallet.Cents}, []any{2, 15})

		for _, failure := range []error{errUnregistered, errFull} {
			wallet = new(Wallet)
			count, err = EditorClient{}.Deposit(ctx, wallet, coins(Coin{}, failure))
			wantEqual(t, "beside the caller's error", []any{count, wallet.Cents, errors.Is(err, failure)}, []any{2, 15, true})

			size, err := EditorClient{}.Copy(ctx, wallet, io.MultiReader(strings.NewReader("abc"), iotest.ErrReader(failure)))
			wantEqual(t, "beside the reader's error", []any{size, wallet.Cents, errors.Is(err, failure)}, []any{int64(3), 12, true})
		}
	})
}

func TestOutputBesideFailedInputOfAConnectedClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2, mpregtest.Latency(time.Millisecond))
		testkit.Must(t, editor{}.register(c.Node(1).Server()))
		c.WaitConverged()
		for _, node := range c.Nodes() {
			wallet, from := new(Wallet), io.MultiReader(strings.NewReader("abc"), iotest.ErrReader(errUnregistered))
			size, err := EditorClient{exact.Only(node.Client())}.Copy(t.Context(), wallet, from)
			wantEqual(t, node.Name(), []any{size, wallet.Cents, errors.Is(err, errUnregistered)}, []any{int64(3), -3, true})
		}
	})
}

// numbering makes each attempt return its number, and store it in the first wallet. first decides how the first one goes on.
func numbering(first func(ctx context.Context, node int)) mpregtest.Option {
	var attempts atomic.Int32
	return mpregtest.Setup(func(node int, s *mpreg.Server) error {
		return _EditorPay.Register(s, func(ctx context.Context, wallets ...*Wallet) (int, error) {
			attempt := int(attempts.Add(1))
			if wallets[0].Cents += attempt; attempt == 1 {
				wallets[1].Cents = -1
				first(ctx, node)
			} else {
				testkit.Delay(time.Second)
			}
			return attempt, nil
		}, []string{map[bool]string{true: "near", false: "far"}[node == 0]}, mpreg.Idempotent())
	})
}

func wantAttempt(ctx context.Context, t *testing.T, client EditorClient, want int) {
	t.Helper()
	a, b := new(Wallet), new(Wallet)
	got, err := client.Pay(ctx, a, b)
	wantEqual(t, "the attempt and its changes", []any{got, err, a.Cents, b.Cents == -1}, []any{want, nil, want, want == 1})
}

func TestChangesBelongToTheWinnerOfAHedge(t *testing.T) {
	for winner, took := range map[int]time.Duration{1: 500 * time.Millisecond, 2: 2 * time.Second} {
		for _, locs := range [][]string{nil, {"far"}} {
			synctest.Test(t, func(t *testing.T) {
				c := mpregtest.NewCluster(t, 3, numbering(func(context.Context, int) { testkit.Delay(took) }))
				client := EditorClient{exact.Via(c.Node(0).Server().Client()), mpreg.At(locs...), mpreg.Hedge(100 * time.Millisecond)}
				wantAttempt(t.Context(), t, client, winner)
				testkit.Delay(5 * time.Second)
			})
		}
	}
}

func TestChangesBelongToTheRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := make(chan int, 1)
		c := mpregtest.NewCluster(t, 3, numbering(func(ctx context.Context, node int) {
			first <- node
			<-ctx.Done()
		}))
		go func() { c.Node(<-first).Kill() }()
		wantAttempt(t.Context(), t, EditorClient{exact.Via(c.Node(0).Client()), mpreg.At("far")}, 2)
	})
}

func TestChangesBelongToTheResultThatAnInterceptorReturns(t *testing.T) {
	for keep := range 2 {
		twice := func(next mpreg.Invoker) mpreg.Invoker {
			return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
				first, err1 := next(ctx, inv)
				second, err2 := next(ctx, inv)
				return []mpreg.Value{first, second}[keep], errors.Join(err1, err2)
			}
		}
		for side, opt := range map[string]mpreg.ServerOption{"caller": mpreg.Intercept(twice), "provider": mpreg.WithInterceptors(twice)} {
			t.Run(side, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := mpregtest.NewCluster(t, 1, numbering(func(context.Context, int) {}), onEachNode(opt))
					wantAttempt(t.Context(), t, EditorClient{exact.Via(c.Node(0).Server().Client())}, keep+1)
				})
			})
		}
	}
}

// A scrambler stands for a codec that encrypts.
type scrambler struct{}

func (scrambler) Name() string { return "scrambled" }

func (scrambler) Append(dst []byte, v any) ([]byte, error) {
	text, err := codec.JSON{}.Append(nil, v)
	return base64.StdEncoding.AppendEncode(dst, text), err
}

func (scrambler) Decode(data []byte, v any) error {
	text, err := base64.StdEncoding.AppendDecode(nil, data)
	if err != nil {
		return err
	}
	return codec.JSON{}.Decode(text, v)
}

func TestCustomCodec(t *testing.T) {
	register := func(s *mpreg.Server) error {
		return errors.Join(editor{}.register(s), registerLibrary(s), registerDepot(0, s))
	}
	inBothLayouts(t, register, func(ctx context.Context, t *testing.T) {
		client := mpreg.FromContext(ctx).With(mpreg.UseCodec(scrambler{}))
		ctx = mpreg.NewContext(ctx, client)
		from, to := &Wallet{15}, new(Wallet)
		wantEqual(t, "changes", []any{EditorClient{}.Transfer(ctx, from, to, 10), *from, *to}, []any{nil, Wallet{5}, Wallet{10}})
		wantEqual(t, "beside an error", []any{EditorClient{}.Transfer(ctx, from, to, 10), *from, *to}, []any{&overdraftError{5}, Wallet{-5}, Wallet{20}})
		for _, name := range []string{"result", "argument", "change", "stream", "input stream", "Bind", "graph", "chain"} {
			wantUses(t, "a custom codec", client, true, map[string]use{name: typedUses[name]})
		}
		calls(parcel(1), "", string(ParcelsGet), 1)(t, client)
	}, onEachNode(mpreg.WithCodec(scrambler{})))
}
