package errorstest_test

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregtest"
)

type balanceError struct{ Balance json.Number }

func (*balanceError) Error() string { return "insufficient funds" }

func TestErrorFieldsKeepTheirDigits(t *testing.T) {
	mpreg.RegisterError(2900, (*balanceError)(nil))
	synctest.Test(t, func(t *testing.T) {
		client := mpregtest.NewCluster(t, 1, mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			s.MustRegister("alone", func(balance json.Number) error { return &balanceError{balance} })
			s.MustRegister("joined", func(balance json.Number) error { return errors.Join(errTea, &balanceError{balance}) })
			return s.Register("nested", func(ctx context.Context, balance json.Number) (mpreg.Value, error) {
				return mpreg.FromContext(ctx).Call(ctx, "alone", balance)
			})
		})).Client()
		for _, function := range []string{"alone", "joined", "nested"} {
			for _, want := range []json.Number{"1.5", "1.50", "1.000000000000000001"} {
				_, err := client.Call(t.Context(), function, want)
				if got, ok := errors.AsType[*balanceError](err); !ok || got.Balance != want {
					t.Errorf("%s: got %#v in %v, want the balance %s", function, got, err, want)
				}
			}
		}
		_, err := client.Call(t.Context(), "alone", 1.5)
		if e, _ := errors.AsType[*mpreg.Error](err); e.Details["data_json"] != nil {
			t.Errorf("got the details %v, want no copy of data that needs none", e.Details)
		}
	})
}
