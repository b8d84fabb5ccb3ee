package mpregproto_test

import (
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/internal/testkit/shoppb"
)

func TestMisspelledParameterIsNotAnUnknownField(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	place := func(user string, item *shoppb.Item) string { return user + item.GetSku() }
	s.MustRegister("place", mpreg.Func(place, mpreg.Params("user", "item")))
	got, err := mpreg.Call[string](t.Context(), s.Client(), "place", mpreg.Kwargs{"user": "u", "sku": "s", "user_id": 1})
	if got != "us" || err != nil {
		t.Errorf("an unknown field: got %q, %v", got, err)
	}
	_, err = s.Client().Call(t.Context(), "place", mpreg.Kwargs{"user": "u", "sku": "s", "itme": &shoppb.Item{}})
	if err == nil || !strings.Contains(err.Error(), `did you mean "item"?`) {
		t.Errorf("a misspelled parameter: %v", err)
	}
	s.MustRegister("ship", mpreg.Func(func(string, *shoppb.Order) {}, mpreg.Params("user")))
	_, err = s.Client().Call(t.Context(), "ship", "u", mpreg.Kwargs{"usr": "u"})
	if err == nil || !strings.Contains(err.Error(), "store_id") || strings.Contains(err.Error(), "Delivery") {
		t.Errorf("the keywords of a oneof are its members: %v", err)
	}
}
