package conformance_test

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/shoppb"
	"github.com/mpreg/mpreg/mpregproto"
)

func binaryMessages(c *cell) {
	client := c.goClient().With(mpreg.UseCodec(mpregproto.Binary{}))
	item := &shoppb.Item{Sku: "a", UnitCount: 2}
	if _, onNode := c.host.(*node); onNode { // a worker gets the fields by name, so only the known ones
		item.ProtoReflect().SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, 99, protowire.VarintType), 7))
	}
	order := &shoppb.Order{
		OrderId:  40,
		Status:   shoppb.Status_STATUS_PAID,
		Items:    []*shoppb.Item{item, {Sku: "b"}},
		Delivery: &shoppb.Order_Address{Address: "home"},
	}
	got, err := mpreg.Call[*shoppb.Order](c.ctx, client, "identity", order)
	testkit.Must(c, err)
	c.wantMessage(got, order)

	r := mpreg.NewRequest()
	first := r.Add("identity", order)
	sum := r.Add("add", first.Field("order_id"), first.Field("items", 0, "unit_count"))
	items := r.Add("identity", first.Field("items").Each())
	last := r.Add("identity", &shoppb.Order{Delivery: order.GetDelivery()}).
		Put("order_id", sum).Put("items", items).Put("status", first.Field("status"))
	response, err := client.Do(c.ctx, r)
	testkit.Must(c, err)
	got, err = mpreg.Get[*shoppb.Order](response, last)
	testkit.Must(c, err)
	order.OrderId = 42
	c.wantMessage(got, order)
}

func (c *cell) wantMessage(got, want proto.Message) {
	c.Helper()
	if !proto.Equal(got, want) {
		c.Errorf("\n got %v\nwant %v", got, want)
	}
}
