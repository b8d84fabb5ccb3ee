package servicetest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// layouts lists the services of each node. Calls begin on the first.
var layouts = map[string][]string{
	"one binary":   {"bank accounts"},
	"two replicas": {"bank accounts", "bank accounts"},
	"split":        {"", "bank", "accounts"},
}

// deploy starts a cluster whose nodes share a database. It returns a context with a client of the first node, and the
// number of calls that the last node has run. It must be called in a synctest bubble.
func deploy(t *testing.T, layout []string) (_ context.Context, onLast *atomic.Int64) {
	database := new(accounts)
	onLast = new(atomic.Int64)
	options := func(i int) []mpreg.ServerOption {
		takeTime := func(next mpreg.Invoker) mpreg.Invoker { // so that concurrent calls spill over to a replica
			return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
				if i == len(layout)-1 {
					onLast.Add(1)
				}
				testkit.Delay(10 * time.Millisecond)
				return next(ctx, inv)
			}
		}
		return []mpreg.ServerOption{mpreg.Intercept(sendRequestID), mpreg.WithInterceptors(receiveRequestID, takeTime)}
	}
	c := mpregtest.NewCluster(t, len(layout), mpregtest.ServerOptions(options), mpregtest.Setup(func(i int, s *mpreg.Server) error {
		if strings.Contains(layout[i], "bank") {
			testkit.Must(t, RegisterBank(s, bank{AccountsClient{}}))
		}
		if strings.Contains(layout[i], "accounts") {
			testkit.Must(t, RegisterAccounts(s, database))
		}
		return nil
	}))
	return mpreg.NewContext(t.Context(), c.Node(0).Server().Client()), onLast
}

func TestSameAsDirectCalls(t *testing.T) {
	const callers, steps = 40, 30
	for name, layout := range layouts {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, onLast := deploy(t, layout)
				var running sync.WaitGroup
				for caller := range uint64(callers) {
					running.Go(func() {
						ctx := context.WithValue(ctx, requestIDKey{}, fmt.Sprint("request ", caller))
						direct := new(accounts)
						for step := range uint64(steps) {
							want, wantErr := randomCall(ctx, rand.NewPCG(caller, step), direct, bank{direct})
							got, err := randomCall(ctx, rand.NewPCG(caller, step), AccountsClient{}, BankClient{})
							if !reflect.DeepEqual(got, want) || !sameError(err, wantErr) {
								t.Errorf("seed %d, %d: got %#v, %v; want %#v, %v", caller, step, got, err, want, wantErr)
								return
							}
						}
					})
				}
				running.Wait()
				if got := onLast.Load(); got < callers*steps/10 {
					t.Errorf("the last node ran only %d calls", got)
				}
			})
		})
	}
}

func randomCall(ctx context.Context, seed rand.Source, accounts Accounts, bank Bank) (any, error) {
	r := rand.New(seed)
	id := r.IntN(3)
	switch r.IntN(8) {
	case 0:
		return nil, accounts.Save(ctx, id, nil)
	case 1:
		return accounts.Load(ctx, id)
	case 2:
		return bank.Withdraw(ctx, id, Money(r.Int64()))
	case 3:
		var balances []Money
		for balance, err := range bank.Balances(ctx, r.Perm(r.IntN(4))...) {
			if err != nil {
				return balances, err
			}
			balances = append(balances, balance)
		}
		return balances, nil
	case 4:
		return bank.Sum(ctx, func(yield func(Money, error) bool) {
			for range id {
				if !yield(Money(r.Int32()), nil) {
					return
				}
			}
		})
	case 5:
		return bank.Upload(ctx, "ü", strings.NewReader(strings.Repeat("\xff\x00", r.IntN(100))))
	}
	return nil, accounts.Save(ctx, id, &Account{
		ID: id, Balance: Money(r.Int64()), Opened: time.Unix(0, r.Int64()).UTC(),
		Tags:   [][]string{nil, {}, {"", "<a>"}}[r.IntN(3)],
		Limits: []map[string]int{nil, {}, {"daily": r.Int()}}[r.IntN(3)],
	})
}

func sameError(got, want error) bool {
	if got == nil || want == nil {
		return got == nil && want == nil
	}
	gotOverdraft, _ := errors.AsType[*overdraftError](got)
	wantOverdraft, _ := errors.AsType[*overdraftError](want)
	return got.Error() == want.Error() &&
		errors.Is(got, errNoAccount) == errors.Is(want, errNoAccount) &&
		reflect.DeepEqual(gotOverdraft, wantOverdraft)
}

// TestDifferences checks the rows about values and errors in the guide's table.
func TestDifferences(t *testing.T) {
	for _, name := range []string{"one binary", "split"} {
		synctest.Test(t, func(t *testing.T) {
			ctx, _ := deploy(t, layouts[name])
			sent := &Sample{Omitted: []int{}, Rest: []int{1}, Any: int64(1), hidden: 1}
			got, err := BankClient{}.Echo(ctx, sent)
			wantEqual(t, name, []any{got, err, sent.Rest}, []any{Sample{Omitted: []int{}, Any: int64(1)}, nil, []int{1}})
			_, err = BankClient{}.Echo(ctx, &Sample{Any: Money(1)})
			wantText(t, err, "servicetest.Money, which would not arrive")
			got, err = BankClient{}.Echo(ctx, nil)
			if got.Any != "partial" || err == nil || errors.Is(err, io.ErrUnexpectedEOF) {
				t.Errorf("%s: a result beside an unregistered error: got %v, %v", name, got, err)
			}
		})
	}
}

func TestGeneratedFunctionsAreOrdinary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, _ := deploy(t, layouts["split"])
		client := mpreg.FromContext(ctx)
		testkit.Must(t, AccountsSave.Check(ctx, client))
		_, err := client.Call(ctx, "accounts.Save", mpreg.Kwargs{"id_": 1, "record": Account{ID: 1, Balance: 5}})
		testkit.Must(t, err)

		r := mpreg.NewRequest()
		left := BankWithdraw.Add(r, AccountsLoad.Add(r, 1).Field("id"), Money(2))
		response, err := client.Do(ctx, r)
		testkit.Must(t, err)
		if got, err := mpreg.Get[Money](response, left); got != 3 {
			t.Errorf("got %v, %v, want 3", got, err)
		}
		described, err := mpreg.Call[[]mpreg.Description](ctx, client, "mpreg.describe", string(AccountsLoad))
		if err != nil || described[0].Doc != "Load returns a record." {
			t.Errorf("got %+v, %v, want the method's comment", described, err)
		}
	})
}
