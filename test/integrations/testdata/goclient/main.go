// This program calls a node through the client that oapi-codegen generates into its package.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"
)

func main() {
	ctx, c := context.Background(), must(NewClientWithResponses(os.Args[1]))
	fmt.Println("add", *must(c.AddWithResponse(ctx, &AddParams{Timeout: new("10s"), Key: new("k")}, []any{1, 2})).JSON200)
	fmt.Println("third", *must(c.ThirdWithResponse(ctx, nil, []any{1})).JSON200)
	fmt.Println("grow", *must(c.GrowWithResponse(ctx, nil, []any{100, map[string]any{"rate": 0.5, "years": 2}})).JSON200)

	var years YearsJSONBody
	check(years.FromGrowthInput(GrowthInput{Years: new(4)}))
	fmt.Println("years", *must(c.YearsWithResponse(ctx, nil, YearsJSONRequestBody(years))).JSON200)
	var keys KeysJSONBody
	check(keys.FromKeysJSONBody1(KeysJSONBody1{"a": 1, "b": "two"}))
	fmt.Println("keys", *must(c.KeysWithResponse(ctx, nil, KeysJSONRequestBody(keys))).JSON200)
	fmt.Println("join", *must(c.JoinWithResponse(ctx, nil, []any{2, "a", "b"})).JSON200)
	var order PlaceJSONBody
	check(order.FromOrderInput(OrderInput{Id: 7}))
	fmt.Println("place", must(c.PlaceWithResponse(ctx, nil, PlaceJSONRequestBody(order))).JSON200.Id)

	fmt.Println("tenant", *must(c.TenantWithResponse(ctx, &TenantParams{Header: &Header{"tenant:acme"}}, []any{})).JSON200)
	upload := &StoreUploadParams{Arg: []any{"f"}}
	fmt.Println("store", *must(c.StoreUploadWithBodyWithResponse(ctx, upload, "application/octet-stream", strings.NewReader("text"))).JSON200)
	fmt.Println(*must(c.AbWithResponse(ctx, nil, []any{})).JSON200)
	fmt.Println(*must(c.Call50OffWithResponse(ctx, nil, []any{})).JSON200)
	failed := must(c.FailWithResponse(ctx, nil, []any{}))
	fmt.Println("fail", failed.StatusCode(), failed.JSONDefault.Error.Code, failed.JSONDefault.Error.Details.Executed)

	graph := RunJSONRequestBody{Refs: new("explicit"), Cmds: []Command{
		{Name: "start", Fun: "add", Args: &[]any{40, 60}},
		{Name: "end", Fun: "grow", Args: &[]any{nil}, Refs: &map[string][]any{"/args/0": {"start"}}, Kwargs: &map[string]any{"rate": 0.5, "years": 2}},
	}}
	envelope := must(must(c.RunWithResponse(ctx, &RunParams{Envelope: new(true)}, graph)).JSON200.AsEnvelope())
	fmt.Println("run", envelope.Results["end"])
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
