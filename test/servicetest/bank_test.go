package servicetest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"sync"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestMain(m *testing.M) {
	mpreg.RegisterError(2001, errNoAccount)
	mpreg.RegisterError(2002, (*overdraftError)(nil))
	testkit.Main(m)
}

var errNoAccount = errors.New("no such account")

type overdraftError struct{ Missing Money }

func (e *overdraftError) Error() string { return fmt.Sprint("overdraft of ", e.Missing) }

// accounts keeps each request ID's accounts apart, so a call that loses its ID gets a wrong result.
type accounts struct{ records sync.Map }

func recordKey(ctx context.Context, id int) [2]any { return [2]any{ctx.Value(requestIDKey{}), id} }

func (a *accounts) Load(ctx context.Context, id int) (*Account, error) {
	record, ok := a.records.Load(recordKey(ctx, id))
	if !ok {
		return nil, fmt.Errorf("%v, account %d: %w", ctx.Value(requestIDKey{}), id, errNoAccount)
	}
	return new(record.(Account)), nil
}

func (a *accounts) Save(ctx context.Context, id int, record *Account) error {
	if record == nil {
		a.records.Delete(recordKey(ctx, id))
	} else {
		a.records.Store(recordKey(ctx, id), *record)
	}
	return nil
}

type bank struct{ accounts Accounts }

func (b bank) Withdraw(ctx context.Context, id int, amount Money) (Money, error) {
	account, err := b.accounts.Load(ctx, id)
	if err != nil {
		return 0, err
	}
	if amount > account.Balance {
		return 0, &overdraftError{amount - account.Balance}
	}
	account.Balance -= amount
	return account.Balance, b.accounts.Save(ctx, id, account)
}

func (b bank) Balances(ctx context.Context, ids ...int) iter.Seq2[Money, error] {
	return func(yield func(Money, error) bool) {
		for _, id := range ids {
			balance, err := b.Withdraw(ctx, id, 0)
			if !yield(balance, err) || err != nil {
				return
			}
		}
	}
}

func (bank) Sum(_ context.Context, amounts iter.Seq2[Money, error]) (sum Money, _ error) {
	for amount, err := range amounts {
		if err != nil {
			return 0, err
		}
		sum += amount
	}
	return sum, nil
}

func (bank) Upload(_ context.Context, name string, body io.Reader) ([]byte, error) {
	data, err := io.ReadAll(body)
	return append(data, name...), err
}

func (bank) Echo(_ context.Context, sample *Sample, rest ...int) (Sample, error) {
	if sample == nil {
		return Sample{Any: "partial"}, io.ErrUnexpectedEOF
	}
	sample.Rest = rest
	return *sample, nil
}
