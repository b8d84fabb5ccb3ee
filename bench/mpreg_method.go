package main

import (
	"context"
	"encoding/json"
	"io"
	"sync"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/bench/echopb"
	_ "github.com/mpreg/mpreg/mpregproto" // for orderMethod
)

// onNode returns a contender that calls the method on one node of a deployment.
func (m method) onNode(d deployment, opts ...mpreg.ClientOption) contender {
	return contender{servers: []server{m.node(d)}, connect: func(ctx context.Context, address string) (client, error) {
		c, err := d.dial(ctx, address, opts...)
		if err != nil {
			return client{}, err
		}
		return echoClientOf(c, func(size int) operation { return m.calls(c, size) }), nil
	}}
}

// node returns a node whose only function is the method.
func (m method) node(d deployment) server {
	return func(ctx context.Context, _ []string) (string, io.Closer, error) {
		n, running, err := d.start(ctx, mpreg.Config{}, func(s *mpreg.Server) error { return s.Register(echoFunction, m.function) })
		if err != nil {
			return "", nil, err
		}
		return n.URL(), running, nil
	}
}

func messageCalls(c *mpreg.Client, size int) operation {
	return echoed(size, func(ctx context.Context, m Message) (Message, error) {
		return mpreg.Call[Message](ctx, c, echoFunction, m)
	})
}

func addCalls(c *mpreg.Client, _ int) operation {
	return numbered(func(ctx context.Context, n int64) (int64, error) {
		result, err := c.Call(ctx, echoFunction, int(n), 2)
		if err != nil {
			return 0, err
		}
		var sum int
		err = result.Decode(&sum)
		return int64(sum) - 2, err
	})
}

func orderCalls(c *mpreg.Client, _ int) operation {
	return payloadCalls(echopb.NewOrder(), func(ctx context.Context, in echopb.Payload) (echopb.Payload, error) {
		return mpreg.Call[*echopb.Order](ctx, c, echoFunction, in)
	})
}

func recordCalls(c *mpreg.Client, _ int) operation {
	in, err := newRecord()
	if err != nil {
		return func(context.Context) error { return err }
	}
	return numbered(func(ctx context.Context, n int64) (int64, error) {
		in.N = n
		out, err := mpreg.Call[record](ctx, c, echoFunction, in)
		if err == nil && out != in {
			err = errDifferentEcho
		}
		return out.N, err
	})
}

// newRecord returns the values of echopb.NewRecord.
var newRecord = sync.OnceValues(func() (r record, err error) {
	text, err := json.Marshal(echopb.NewRecord())
	if err != nil {
		return r, err
	}
	err = json.Unmarshal(text, &r)
	return r, err
})

// record is what a program without protobuf would declare for an echopb.Record.
type record struct {
	N           int64  `json:"n"`
	Account     string `json:"account"`
	Campaign    string `json:"campaign"`
	Creative    string `json:"creative"`
	LandingPage string `json:"landing_page"`
	Referrer    string `json:"referrer"`
	UserAgent   string `json:"user_agent"`
	Region      string `json:"region"`
	Locale      string `json:"locale"`
	Width       int32  `json:"width"`
	Height      int32  `json:"height"`
	Position    int32  `json:"position"`
	Attempt     int32  `json:"attempt"`
	Priority    int32  `json:"priority"`
	BudgetCents int32  `json:"budget_cents"`
	BidCents    int32  `json:"bid_cents"`
	FloorCents  int32  `json:"floor_cents"`
	Segment     int32  `json:"segment"`
	Shard       int32  `json:"shard"`
	Version     int32  `json:"version"`
	Score       int32  `json:"score"`
	Rank        int32  `json:"rank"`
	Clicks      int32  `json:"clicks"`
	Views       int32  `json:"views"`
	AgeDays     int32  `json:"age_days"`
	Minute      int32  `json:"minute"`
	Hour        int32  `json:"hour"`
	Weekday     int32  `json:"weekday"`
	Session     int64  `json:"session"`
	UserID      int64  `json:"user_id"`
	Mobile      bool   `json:"mobile"`
	Secure      bool   `json:"secure"`
	Returning   bool   `json:"returning"`
	Muted       bool   `json:"muted"`
	Visible     bool   `json:"visible"`
	Billable    bool   `json:"billable"`
	Test        bool   `json:"test"`
	Sampled     bool   `json:"sampled"`
	Consented   bool   `json:"consented"`
	Cached      bool   `json:"cached"`
}
