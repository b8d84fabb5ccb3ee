package servicetest

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
	"github.com/mpreg/mpreg/test/servicetest/newer"
	"github.com/mpreg/mpreg/test/servicetest/older"
)

// newLedger lacks the methods that must not run.
type newLedger struct{ newer.Ledger }

func (newLedger) RenamedParam(_ context.Context, source, target newer.Name) (string, error) {
	return fmt.Sprint(source, ">", target), nil
}

func (newLedger) ReorderedResults(context.Context, newer.Name) (total, tax, net int, err error) {
	return 119, 19, 100, nil
}

func (newLedger) RenamedResult(context.Context, newer.Name) (int, error) { return 119, nil }

func (newLedger) FirstResult(_ context.Context, entry *newer.Entry) (newer.Entry, error) {
	previous := *entry
	entry.ID = 7
	return previous, nil
}

func (newLedger) Plain(context.Context, newer.Plain) (newer.Plain, error) {
	return newer.Plain{Cents: 5}, nil
}

func (newLedger) Optional(context.Context, newer.Optional) (newer.Optional, error) {
	return newer.Optional{Cents: 5}, nil
}

func (newLedger) Nested(context.Context, newer.Nested) (newer.Nested, error) {
	return newer.Nested{Parts: map[string][]*newer.Plain{"a": {{Cents: 5}}}}, nil
}

func (newLedger) Fill(_ context.Context, value *newer.Holder, how string) error {
	switch how {
	case "whole":
		value.Inner = &newer.Plain{Cents: 5}
	case "beside an error":
		value.Inner = &newer.Plain{Cents: 5}
		return errFull
	case "optional":
		value.Cents = 5
	case "optional, beside an error":
		value.Cents = 5
		return errFull
	}
	return nil
}

func (newLedger) Tagged(_ context.Context, entry *newer.Entry, fail bool) error {
	if entry.ID += 7; fail {
		return errFull
	}
	return nil
}

func (newLedger) Embedded(_ context.Context, row *newer.Row, fail bool) (newer.Row, error) {
	if row.ID += 7; fail {
		return *row, errFull
	}
	return *row, nil
}

func (newLedger) Grown(_ context.Context, card *newer.Card) error {
	card.ID = 7
	return nil
}

func (newLedger) Next(_ context.Context, status newer.Status) (newer.Status, error) {
	if status == newer.Open {
		return newer.Held, nil
	}
	return status, nil
}

// withNewLedger runs a test of an older caller, in each layout and codec.
func withNewLedger(t *testing.T, test func(context.Context, *testing.T, older.LedgerClient)) {
	t.Helper()
	inBothLayouts(t, func(s *mpreg.Server) error { return newer.RegisterLedger(s, &newLedger{new(unusedLedger)}) }, func(ctx context.Context, t *testing.T) {
		for _, c := range []codec.Codec{codec.CBOR{}, codec.JSON{}} {
			test(mpreg.NewContext(ctx, mpreg.FromContext(ctx).With(mpreg.UseCodec(c))), t, nil)
		}
	})
}

// unusedLedger panics in each method.
type unusedLedger struct{ newer.Ledger }

func wantRefusal(t *testing.T, err error, text string) {
	t.Helper()
	testkit.WantError(t, text, err, mpreg.InvalidArgument, mpreg.ExecutedNo)
	wantText(t, err, text)
}

func TestRefactoredParameters(t *testing.T) {
	withNewLedger(t, func(ctx context.Context, t *testing.T, ledger older.LedgerClient) {
		const moved = "the parameter from has moved"
		client := mpreg.FromContext(ctx)
		_, err := ledger.Exchanged(ctx, "a", "b")
		wantRefusal(t, err, moved)
		_, err = older.LedgerExchanged.Bind(client)(ctx, "a", "b")
		wantRefusal(t, err, moved)
		fails[string](moved, func(r *request) *command { return older.LedgerExchanged.Add(r, older.Name("a"), older.Name("b")) })(t, client)

		got, err := ledger.RenamedParam(ctx, "a", "b")
		wantEqual(t, "renamed parameters", []any{got, err}, []any{"a>b", nil})
	})
}

func TestRefactoredResults(t *testing.T) {
	withNewLedger(t, func(ctx context.Context, t *testing.T, ledger older.LedgerClient) {
		client := mpreg.FromContext(ctx)
		_, err := ledger.InsertedResult(ctx, "a")
		wantRefusal(t, err, "the results are (net, total), and not (total)")
		_, _, err = ledger.InsertedUnnamed(ctx, "a")
		wantRefusal(t, err, "the results are (result, result2, result3)")
		fails[int]("the results are", func(r *request) *command { return older.LedgerInsertedResult.Add(r, older.Name("a")) })(t, client)
		fails[int]("the results are", func(r *request) *command {
			return r.Add("echo", older.LedgerInsertedUnnamed.Add(r, older.Name("a")).Field("result2"))
		})(t, client)

		net, total, err := ledger.ReorderedResults(ctx, "a")
		wantEqual(t, "reordered results", []any{net, total, err}, []any{100, 119, nil})
		gives(100, func(r *request) *command {
			return r.Add("echo", older.LedgerReorderedResults.Add(r, older.Name("a")).Field("net"))
		})(t, client)
		total, err = ledger.RenamedResult(ctx, "a")
		wantEqual(t, "a renamed result", []any{total, err}, []any{119, nil})

		entry := &older.Entry{ID: 1}
		wantEqual(t, "a first result", []any{ledger.FirstResult(ctx, entry), entry.ID}, []any{nil, 7})
		// The graph would take the result for the changed argument.
		fails[older.Entry]("the results are", func(r *request) *command { return older.LedgerFirstResult.Add(r, entry) })(t, client)
	})
}

func TestRenamedFields(t *testing.T) {
	withNewLedger(t, func(ctx context.Context, t *testing.T, ledger older.LedgerClient) {
		client := mpreg.FromContext(ctx)
		_, err := ledger.Plain(ctx, older.Plain{Amount: 1})
		wantRefusal(t, err, `"Amount"`)
		_, err = ledger.Optional(ctx, older.Optional{Amount: 1})
		wantRefusal(t, err, `"Amount"`)
		_, err = ledger.Optional(ctx, older.Optional{})
		wantText(t, err, `"Amount"`)
		_, err = ledger.Nested(ctx, older.Nested{Parts: map[string][]*older.Plain{"a": {nil, {Amount: 1}}}})
		wantRefusal(t, err, `"Amount"`)
		got, err := ledger.Nested(ctx, older.Nested{})
		wantText(t, err, `"Cents"`)
		wantEqual(t, "a result that is decoded in part", got, older.Nested{})

		fails[older.Plain](`"Amount"`, func(r *request) *command { return older.LedgerPlain.Add(r, older.Plain{Amount: 1}) })(t, client)
		fails[older.Nested](`"Cents"`, func(r *request) *command { return older.LedgerNested.Add(r, older.Nested{}) })(t, client)
		fails[any](`Amount`, func(r *request) *command {
			return r.Add("echo", older.LedgerNested.Add(r, older.Nested{}).Field("Parts", "a", 0, "Amount"))
		})(t, client)
	})
}

func TestRenamedFieldsInChanges(t *testing.T) {
	withNewLedger(t, func(ctx context.Context, t *testing.T, ledger older.LedgerClient) {
		for _, how := range []string{"whole", "beside an error"} {
			holder := new(older.Holder)
			wantText(t, ledger.Fill(ctx, holder, how), `"Cents"`)
			wantEqual(t, how, *holder, older.Holder{})
		}
		// The caller has no such field, as with one that the provider has added.
		holder := &older.Holder{}
		testkit.Must(t, ledger.Fill(ctx, holder, "optional"))
		wantEqual(t, "beside an error", ledger.Fill(ctx, holder, "optional, beside an error"), errFull)
	})
}

func TestRefactoringsThatKeepTheKeys(t *testing.T) {
	withNewLedger(t, func(ctx context.Context, t *testing.T, ledger older.LedgerClient) {
		client := mpreg.FromContext(ctx)
		for fail, failure := range map[bool]error{false: nil, true: errFull} {
			entry, row := &older.Entry{ID: 1}, &older.Row{ID: 1, Size: 2}
			wantEqual(t, "a new tag", []any{ledger.Tagged(ctx, entry, fail), entry.ID}, []any{failure, 8})
			got, err := ledger.Embedded(ctx, row, fail)
			wantEqual(t, "an embedded struct", []any{got, *row, err}, []any{older.Row{ID: 8, Size: 2}, older.Row{ID: 8, Size: 2}, failure})
		}
		gives(older.Entry{ID: 8}, func(r *request) *command { return older.LedgerTagged.Add(r, &older.Entry{ID: 1}, false) })(t, client)
		gives(8, func(r *request) *command {
			return r.Add("echo", older.LedgerEmbedded.Add(r, &older.Row{ID: 1}, false).Field("ID"))
		})(t, client)

		card := &older.Card{Email: "ada@example.com"}
		wantEqual(t, "a field that the provider lacks", []any{ledger.Grown(ctx, card), *card}, []any{nil, older.Card{ID: 7, Email: "ada@example.com"}})
	})
}

func TestRefactoredConstants(t *testing.T) {
	withNewLedger(t, func(ctx context.Context, t *testing.T, ledger older.LedgerClient) {
		client := mpreg.FromContext(ctx)
		got, err := ledger.Next(ctx, older.Paid)
		wantEqual(t, "an enum by name", []any{got, err}, []any{older.Paid, nil})
		gives(older.Paid, func(r *request) *command { return older.LedgerNext.Add(r, older.LedgerNext.Add(r, older.Paid)) })(t, client)
		_, err = ledger.Next(ctx, older.Open)
		wantText(t, err, `no status "held"`)

		testkit.Must(t, errors.Join(older.LedgerNext.Check(ctx, client), older.LedgerCharge.Check(ctx, client)))
		wantText(t, older.LedgerAllow.Check(ctx, client), "the constant All")
	})
}

func TestPlainFunctionWithTheNameOfAMethod(t *testing.T) {
	register := func(s *mpreg.Server) error {
		return errors.Join(
			s.Register(string(BillingCharge), func(customer string, _ Money) Receipt { return Receipt{customer} }),
			s.Register(string(RatesNext), func(stage Stage) Stage { return stage + 1 }),
			s.Register(string(ParcelsGet), func(int) Parcel { panic("would drop a field") }),
			s.Register(string(ParcelsWatch), func() iter.Seq2[Parcel, error] { panic("would drop a field") }),
			s.Register(string(EditorSort), func(*Comment) { panic("would drop the changes") }))
	}
	inBothLayouts(t, register, func(ctx context.Context, t *testing.T) {
		const problem = "register it with the same generated code"
		wantReceipt(ctx, t, BillingClient{}, "ada")
		stage, err := RatesClient{}.Next(ctx, Packed)
		wantEqual(t, "an enum", []any{stage, err}, []any{Shipped, nil})

		_, err = ParcelsClient{}.Get(ctx, 1)
		wantRefusal(t, err, problem)
		wantRefusal(t, lastError(ParcelsClient{}.Watch(ctx)), problem)
		wantRefusal(t, EditorClient{}.Sort(ctx, new(Comment)), problem)
		calls(Parcel{}, problem, string(ParcelsGet), 1)(t, mpreg.FromContext(ctx))
		fails[Parcel](problem, func(r *request) *command { return ParcelsGet.Add(r, 1) })(t, mpreg.FromContext(ctx))
	})
}

func TestWorkerWithTheNameOfAMethod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2)
		worker := testkit.Worker{Socket: dial(t, c, c.Node(1), "")}
		worker.Register(`{"fun":"billing.Charge"},{"fun":"rates.Quote"},{"fun":"editor.Sort"}`)
		c.WaitConverged()
		for _, node := range c.Nodes() {
			ctx := mpreg.NewContext(t.Context(), node.Server().Client())
			_, err := RatesClient{}.Quote(ctx, parcel(1))
			wantRefusal(t, err, "generated code")
			wantRefusal(t, EditorClient{}.Sort(ctx, new(Comment)), "generated code")

			var calling sync.WaitGroup
			calling.Go(func() { wantReceipt(ctx, t, BillingClient{}, "paid") })
			call := worker.NextCall()
			wantEqual(t, "the arguments", fmt.Sprintf("%s", call.Args), `["ada" 1]`)
			worker.Respond(call, `{"Text":"paid"}`)
			calling.Wait()
		}
	})
}
