package doctest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/go-playground/validator/v10"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit/shoppb"
	_ "github.com/mpreg/mpreg/mpregproto"
)

type shop struct{}

func (s *shop) Charge(ctx context.Context, order *shoppb.Order) (*shoppb.Payment, error) {
	return shoppb.Payment_builder{Cents: 1999 * int64(len(order.GetItems()))}.Build(), nil
}

func Example_protobuf() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	service, order := new(shop), &shoppb.Order{Items: []*shoppb.Item{{Sku: "a"}}}

	err := server.Register("Charge", service.Charge)

	check(err)
	paid, err := mpreg.Call[*shoppb.Payment](ctx, client, "Charge", order)
	fmt.Println(paid.GetCents(), err)

	check(server.Register("receipt", func(cents int64) string { return fmt.Sprint(cents, " cents") }))
	r := mpreg.NewRequest()
	payment := r.Add("Charge", order)
	receipt := r.Add("receipt", payment.Field("cents")) // func(cents int64) string
	response, err := client.Do(ctx, r)
	check(err)
	fmt.Println(mpreg.Get[string](response, receipt))
	// Output:
	// 1999 <nil>
	// 1999 cents <nil>
}

func Example_functionValidator() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	type product struct {
		SKU string `json:"sku" validate:"sku"`
	}
	create := func(product) {}
	isSKU := func(f validator.FieldLevel) bool { return strings.HasPrefix(f.Field().String(), "S") }

	v := validator.New()
	err := v.RegisterValidation("sku", isSKU)
	if err == nil {
		err = server.Register("create", mpreg.Func(create, mpreg.Validate(v.Struct)))
	}

	check(err)
	for _, sku := range []string{"S1", "x"} {
		_, err = client.Call(ctx, "create", product{sku})
		fmt.Println(errors.Is(err, mpreg.InvalidArgument))
	}
	// Output:
	// false
	// true
}
