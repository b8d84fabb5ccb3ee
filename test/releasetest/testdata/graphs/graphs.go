package main

import (
	"fmt"
	"log"

	"github.com/mpreg/mpreg"
)

// The paddings with which three results stay on their nodes, and with which they also exceed the coordinator's message limit.
const (
	leased = 100 << 10
	huge   = 400 << 10
)

// A builder adds commands that run on one provider.
type builder struct {
	*mpreg.Request
	provider string
}

type definition interface {
	Add(r *mpreg.Request, args ...any) *mpreg.Command
}

func (b builder) add(def definition, args ...any) *mpreg.Command {
	return def.Add(b.Request, args...).At(b.provider)
}

// packAll fans out to all providers, so that the results of each version reach the merge of each.
func (b builder) packAll(padding int) *mpreg.Command {
	return ShopPack.Add(b.Request, padding).AtEach("shard=*")
}

// A graph ends in a command named "last".
type graph struct {
	name    string
	want    int
	request func(provider string) (*mpreg.Request, *mpreg.Command)
}

func built(name string, want int, build func(builder) *mpreg.Command) graph {
	return graph{name, want, func(provider string) (*mpreg.Request, *mpreg.Command) {
		b := builder{mpreg.NewRequest(), provider}
		return b.Request, build(b).Named("last")
	}}
}

func parsedMerge(name string, padding int) graph {
	return graph{name, allShards, func(provider string) (*mpreg.Request, *mpreg.Command) {
		r, err := mpreg.ParseRequest(fmt.Appendf(nil, `{"refs":"strict","cmds":[{"name":"all","fun":%q,"args":[%d],"at_each":["shard=*"]},
			{"name":"last","fun":%q,"locs":[%q],"args":[null],"refs":{"/args/0":["all"]},"item_paths":{"/args/0":["result"]}}]}`,
			string(ShopPack), padding, string(ShopSum), provider))
		if err != nil {
			log.Fatal(err)
		}
		return r, nil
	}}
}

// allShards is the weight of the parcels of the three providers.
const allShards = 123 + 223 + 323

var mirror = ShopParcelMirror{Entity: ShopEntityMirror{ID: 7}, Grams: 20, Secret: "abc"}

var graphs = []graph{
	built("own literal", 723, func(b builder) *mpreg.Command { return b.add(ShopWeigh, parcel(7)) }),
	built("own result", 423, func(b builder) *mpreg.Command { return b.add(ShopWeigh, b.add(ShopGet, 4)) }),
	built("own embedded field", 423, func(b builder) *mpreg.Command {
		return b.add(ShopWeigh, b.add(ShopGet, b.add(ShopGet, 4).Field("id")))
	}),
	built("own Each", 223, func(b builder) *mpreg.Command {
		return b.add(ShopWeigh, b.add(ShopGet, b.add(ShopList).Each().Field("id")).Field(1))
	}),
	built("own Each of leased results", 323, func(b builder) *mpreg.Command {
		return b.add(ShopWeigh, b.add(ShopGet, b.packAll(leased).Each().Field("id")).Field(2))
	}),
	built("own fallback", 723, func(b builder) *mpreg.Command { return b.add(ShopWeigh, b.add(ShopGet, -1).Optional(0, parcel(7))) }),

	built("merge of Each", 123+223, func(b builder) *mpreg.Command {
		return b.add(ShopSum, b.add(ShopGet, b.add(ShopList).Each().Field("id")))
	}),
	built("merge of small results", allShards, func(b builder) *mpreg.Command { return b.add(ShopSum, b.packAll(0)) }),
	built("merge of leased results", allShards, func(b builder) *mpreg.Command { return b.add(ShopSum, b.packAll(leased)) }),
	built("merge of huge results", allShards, func(b builder) *mpreg.Command { return b.add(ShopSum, b.packAll(huge)) }),
	built("merge of a small stream", allShards, func(b builder) *mpreg.Command { return b.add(ShopSumStream, b.packAll(0)) }),
	built("merge of a leased stream", allShards, func(b builder) *mpreg.Command { return b.add(ShopSumStream, b.packAll(leased)) }),
	built("merge of a huge stream", allShards, func(b builder) *mpreg.Command { return b.add(ShopSumStream, b.packAll(huge)) }),
	built("merge with a fallback", allShards+723, func(b builder) *mpreg.Command {
		return b.add(ShopSum, b.packAll(leased).AtEach("nowhere").Optional(0, parcel(7)))
	}),
	parsedMerge("parsed merge of small results", 0),
	parsedMerge("parsed merge of leased results", leased),

	built("mirror literal", 723, func(b builder) *mpreg.Command { return b.add(ShopWeigh, mirror) }),
	built("mirror result", 423, func(b builder) *mpreg.Command { return b.add(ShopWeigh, b.add(ShopGet, 4).Field("result")) }),
	built("mirror embedded field", 423, func(b builder) *mpreg.Command {
		return b.add(ShopWeigh, b.add(ShopGet, b.add(ShopGet, 4).Field("result", "Entity", "id")).Field("result"))
	}),
	built("mirror Each", 223, func(b builder) *mpreg.Command {
		ids := b.add(ShopList).Field("result").Each().Field("Entity", "id")
		return b.add(ShopWeigh, b.add(ShopGet, ids).Field(1, "result"))
	}),
	built("mirror fallback", 723, func(b builder) *mpreg.Command {
		return b.add(ShopWeigh, b.add(ShopGet, -1).Optional(0, ShopGetOutput{Result: mirror}).Field("result"))
	}),
	built("mirror merge through echo", allShards, func(b builder) *mpreg.Command {
		return b.add(ShopSum, b.Add("echo", b.packAll(leased).Each().Field("result")))
	}),
}
