package servicetest

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"iter"
	"reflect"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/exact"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

type (
	// Both a fineError and a pointer to one are errors. The same holds for shelfError, which is registered as a pointer.
	fineError  struct{ Cents int }
	shelfError string

	// A loanError always wraps errFull, and a lateError always matches it.
	loanError struct{ Title string }
	lateError struct{ Days int }

	// The copy of an opError has only the text of Err.
	opError struct{ Err error }

	// The copy of a pinError lacks a part of its text.
	pinError struct {
		User string
		pin  int
	}
)

func (e fineError) Error() string      { return fmt.Sprintf("a fine of %d cents", e.Cents) }
func (e shelfError) Error() string     { return "no shelf " + string(e) }
func (*loanError) Error() string       { return errFull.Error() }
func (*loanError) Unwrap() error       { return errFull }
func (e *lateError) Error() string     { return fmt.Sprintf("%d days late", e.Days) }
func (*lateError) Is(other error) bool { return other == errFull }
func (e *opError) Error() string       { return "lending: " + e.Err.Error() }
func (e *opError) Unwrap() error       { return e.Err }
func (e *pinError) Error() string      { return fmt.Sprintf("wrong PIN %d", e.pin) }

var (
	errAlsoFull = errors.New(errFull.Error())
	errClosed   = mpreg.Errorf(2121, "the library is closed")
	errNoBook   = mpreg.Errorf(mpreg.NotFound, "no such book")
)

func init() { //nolint:gochecknoinits // as an application would
	for i, err := range []error{
		errClosed, errNoBook, errAlsoFull, sql.ErrNoRows, io.EOF,
		fineError{}, (*shelfError)(nil), (*loanError)(nil), (*lateError)(nil), (*opError)(nil), (*pinError)(nil),
	} {
		mpreg.RegisterError(mpreg.Code(2121+i), err)
	}
}

var (
	sentinels = []error{errFull, errAlsoFull, errClosed, errNoBook, sql.ErrNoRows, io.EOF}
	typed     = []error{
		fineError{30}, &fineError{30}, fineError{}, shelfError("B"), new(shelfError("B")),
		&loanError{"Emma"}, &lateError{3}, &opError{errors.New("torn")},
	}
	wrapping = []error{
		mpreg.Errorf(mpreg.NotFound, "%w", errFull), fmt.Errorf("lending: %w", errFull), errors.Join(errFull, io.EOF),
		errors.Join(fineError{1}, fineError{2}), &opError{errFull}, &pinError{"ann", 1234},
	}
	unregistered = []error{errUnregistered, context.Canceled, context.DeadlineExceeded, mpreg.NotFound}
)

// failingLibrary returns err from each method.
type failingLibrary struct {
	library
	err *error
}

func (l failingLibrary) Join(_ context.Context, m *Member) error {
	m.ID = 7
	return *l.err
}

func (l failingLibrary) Member(context.Context, int) (*Member, error) { return nil, *l.err }

func (l failingLibrary) Members(context.Context, int) ([]*Member, int, error) { return nil, 3, *l.err }

func (l failingLibrary) Watch(context.Context, Member) iter.Seq2[Member, error] {
	return membersOf(*l.err, Member{ID: 1}, Member{ID: 2})
}

func (l failingLibrary) Scan(_ context.Context, page io.Reader) ([]byte, error) {
	text, _ := io.ReadAll(page)
	return text, *l.err
}

// Hashes passes on the error of a nested call.
func (failingLibrary) Hashes(ctx context.Context, _ []*Member) (string, error) {
	_, _, err := LibraryClient{}.Members(ctx, 1)
	return "", err
}

func (l failingLibrary) register(s *mpreg.Server) error {
	return errors.Join(RegisterLibrary(s, l), RegisterArchive(s, l))
}

// failuresOf returns the error of each form of method, and checks what comes with it.
func failuresOf(ctx context.Context, t *testing.T, opts ...mpreg.CallOption) map[string]error {
	t.Helper()
	client, member := LibraryClient(opts), new(Member)
	_, alone := client.Member(ctx, 1)
	_, total, withResult := client.Members(ctx, 1)
	withChange := client.Join(ctx, member)
	text, withInput := client.Scan(ctx, io.LimitReader(pages{}, 2))
	_, nested := ArchiveClient(opts).Hashes(ctx, nil)
	var ids []int
	var midway error
	for m, err := range client.Watch(ctx, Member{}) {
		ids, midway = append(ids, m.ID), err
	}
	wantEqual(t, "the outputs", []any{total, member.ID, string(text), ids}, []any{3, 7, "aa", []int{1, 2, 0}})
	return map[string]error{
		"alone": alone, "with a result": withResult, "with a change": withChange,
		"with an input": withInput, "nested": nested, "stream": midway,
	}
}

type pages struct{}

func (pages) Read(p []byte) (int, error) { return copy(p, "a"), nil }

func TestErrorsAreAsInGo(t *testing.T) {
	var returned error
	inBothLayouts(t, failingLibrary{err: &returned}.register, func(ctx context.Context, t *testing.T) {
		each := func(errs []error, isRight func(got error) bool) {
			for _, returned = range errs {
				_, byName := mpreg.FromContext(ctx).Call(ctx, string(LibraryMember), 1)
				if e, ok := byName.(*mpreg.Error); !ok || e.Function == "" {
					t.Errorf("by name: got %#v, want the usual *mpreg.Error", byName)
				}
				for _, opts := range [][]mpreg.CallOption{nil, {exact.BareErrors(), mpreg.Idempotent()}} {
					for form, got := range failuresOf(ctx, t, opts...) {
						if !isRight(got) || mpreg.HTTPStatus(got) != mpreg.HTTPStatus(byName) {
							t.Errorf("%s: got %#v (%[2]v) for %#v", form, got, returned)
						}
					}
				}
			}
		}
		each(sentinels, func(got error) bool { return got == returned })
		each(typed, func(got error) bool { return reflect.DeepEqual(got, returned) })
		each(wrapping, func(got error) bool {
			_, hasError := errors.AsType[*mpreg.Error](got)
			text := returned.Error()
			if e, ok := returned.(*mpreg.Error); ok {
				text = e.Message
			}
			return hasError && got.Error() == text && errors.Is(got, errFull) == errors.Is(returned, errFull)
		})
		each(unregistered, func(got error) bool { return reflect.TypeOf(got) == reflect.TypeFor[*mpreg.Error]() })
	})
}

// A function that passes on an *mpreg.Error does not state the form.
func TestBareErrorOfUnknownFormIsAsRegistered(t *testing.T) {
	var returned error
	forget := mapErrors(func(err error) error {
		e, _ := errors.AsType[*mpreg.Error](err)
		delete(e.Details, "mpreg_pointer")
		return e
	})
	inBothLayouts(t, failingLibrary{err: &returned}.register, func(ctx context.Context, t *testing.T) {
		for _, pair := range [][2]error{{&fineError{30}, fineError{30}}, {shelfError("B"), new(shelfError("B"))}} {
			returned = pair[0]
			_, got := LibraryClient{}.Member(ctx, 1)
			wantEqual(t, "the error", got, pair[1])
		}
	}, onEachNode(mpreg.WithInterceptors(forget)))
}

func TestBareErrorsAndInterceptors(t *testing.T) {
	reject := func(mpreg.Invoker) mpreg.Invoker {
		return func(context.Context, *mpreg.Invocation) (mpreg.Value, error) { return mpreg.Value{}, errFull }
	}
	observe := mapErrors(func(err error) error {
		testkit.WantError(t, "what an interceptor sees", err, mpreg.Code(2101), nil)
		return err
	})
	for name, c := range map[string]struct {
		mpreg.Interceptor
		bare bool
	}{
		"observes":    {observe, true},
		"adds text":   {mapErrors(wrappers["fmt.Errorf"]), false},
		"adds a code": {mapErrors(withCode), false},
		"rejects":     {reject, false}, // the method has not run
	} {
		for _, opt := range []mpreg.ServerOption{mpreg.WithInterceptors(c.Interceptor), mpreg.Intercept(c.Interceptor)} {
			inBothLayouts(t, nil, func(ctx context.Context, t *testing.T) {
				_, _, err := LibraryClient{}.Members(ctx, 1)
				wantEqual(t, name, []bool{err == errFull, errors.Is(err, errFull)}, []bool{c.bare, true})
			}, onEachNode(opt))
		}
	}
}

func TestBareErrorsKeepReportOfLostOutput(t *testing.T) {
	inBothLayouts(t, nil, func(ctx context.Context, t *testing.T) {
		wantText(t, LibraryClient{}.Join(ctx, &Member{Name: "failed cycle"}), "are lost")
	})
}

// A lateTimer is a context whose timer has yet to fire.
type lateTimer struct {
	context.Context
	deadline time.Time
}

func (c lateTimer) Deadline() (time.Time, bool) { return c.deadline, true }

func TestBareErrorOfContext(t *testing.T) {
	inBothLayouts(t, nil, func(ctx context.Context, t *testing.T) {
		client, waits := LibraryClient{exact.BareErrors()}, func() *Member { return &Member{Name: "wait"} }
		timed, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		wantEqual(t, "a deadline", client.Join(timed, waits()), context.DeadlineExceeded)

		canceled, cancel := context.WithCancel(ctx)
		time.AfterFunc(time.Second, cancel)
		wantEqual(t, "a cancellation", client.Join(canceled, waits()), context.Canceled)
		wantEqual(t, "an earlier cancellation", lastError(client.Watch(canceled, Member{})), context.Canceled)

		late := lateTimer{ctx, time.Now().Add(time.Second)}
		expires := mpreg.Intercept(func(mpreg.Invoker) mpreg.Invoker {
			return func(context.Context, *mpreg.Invocation) (mpreg.Value, error) {
				return mpreg.Value{}, mpreg.Errorf(mpreg.DeadlineExceeded, "call timed out")
			}
		})
		testkit.WantError(t, "before the deadline", append(client, expires).Join(late, waits()), mpreg.DeadlineExceeded, nil)
		late.deadline = time.Now()
		wantEqual(t, "at the deadline", append(client, expires).Join(late, waits()), context.DeadlineExceeded)

		testkit.WantError(t, "without the option", LibraryClient{}.Join(canceled, waits()), mpreg.Canceled, mpreg.ExecutedNo)

		err := append(client, mpreg.Timeout(time.Second)).Join(ctx, waits())
		testkit.WantError(t, "the client's own timeout", err, mpreg.DeadlineExceeded, nil)
	})
}

func TestBareErrorsWithStreams(t *testing.T) {
	inBothLayouts(t, nil, func(ctx context.Context, t *testing.T) {
		client := LibraryClient{}
		stream := client.Watch(ctx, Member{ID: 1})
		for range 2 {
			for m, err := range stream {
				wantEqual(t, "the item before a break", []any{m.ID, err}, []any{1, nil})
				break
			}
		}
		_, err := client.Count(ctx, membersOf(errFull, Member{}))
		testkit.WantError(t, "a failed input stream", err, mpreg.Canceled, nil)
		wantEqual(t, "its cause", errors.Is(err, errFull), true)
	})
}

func TestBareErrorOfRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var attempts atomic.Int32
		first := make(chan int, 1)
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(node int, s *mpreg.Server) error {
			if node == 0 {
				return nil
			}
			return _LibraryMembers.Register(s, func(ctx context.Context, _ int) ([]*Member, int, error) {
				attempt := int(attempts.Add(1))
				if attempt == 1 {
					first <- node
					<-ctx.Done()
				}
				return nil, attempt, &fineError{attempt}
			}, nil, mpreg.Idempotent())
		}))
		go func() { c.Node(<-first).Kill() }()
		_, attempt, err := LibraryClient{exact.Via(c.Node(0).Client())}.Members(t.Context(), 1)
		wantEqual(t, "the second attempt", []any{attempt, err}, []any{2, &fineError{2}})
	})
}
