package releasetest_test

import (
	"errors"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

var errSoldOut = errors.New("sold out")

type stockError struct {
	SKU  string
	Left uint64
}

func (e *stockError) Error() string { return "out of " + e.SKU }

func (e *stockError) Is(target error) bool {
	other, ok := target.(*stockError)
	return ok && other.SKU == e.SKU
}

// TestRegisteredErrors checks that registered errors survive a released relay, and that the code of
// a released function matches a sentinel.
func TestRegisteredErrors(t *testing.T) {
	mpreg.RegisterError(2101, (*stockError)(nil))
	mpreg.RegisterError(2102, errSoldOut)
	want := stockError{"tea", 1<<64 - 1}
	withRelease(t, func(t *testing.T, old, _ *version) {
		relay := serve(t, old, "old-1", settings{})
		s := nodetest.Serve(t, mpreg.Config{Name: "new-1", Peers: []string{relay.url}})
		s.MustRegister("order", func() error { return errors.Join(&want, errSoldOut, &stockError{SKU: "milk"}) })
		client := nodetest.Connect(t, relay.url, mpreg.WithoutDiscovery(), mpreg.WaitForRoute(), mpreg.Timeout(patience))

		_, err := client.Call(t.Context(), "order")
		if got, ok := errors.AsType[*stockError](err); !ok || *got != want || !errors.Is(err, errSoldOut) || !errors.Is(err, &stockError{SKU: "milk"}) {
			t.Errorf("got %v with the details %v", err, nodetest.AsError(t, err).Details)
		}
		if _, err = client.Call(t.Context(), "coded"); !errors.Is(err, mpreg.Errorf(2001, "a sentinel")) {
			t.Errorf("got %v, want code 2001", err)
		}
		testkit.Must(t, client.Close())
		relay.leave()
	})
}
