package main

import (
	"fmt"
	"slices"

	"github.com/mpreg/mpreg"
)

// plain is the reference row of optionSection.
const plain = "no options"

// clientOptions are the rows of optionSection that change only the client.
var clientOptions = []contender{mpregEcho(plain, echoMessage, cbor), mpregEcho("Idempotent", echoMessage, cbor, mpreg.Idempotent())}

// optionSection measures the cost of the option Idempotent, and of observers, metrics and tracing.
var optionSection = contenderSection("options", slices.Concat(clientOptions, watchings), echoTasks(1, manyCallers), optionTables)

func optionTables(_ settings, results []*result) []table {
	t := table{
		title: fmt.Sprintf("The mpreg cbor echo with each option enabled. CPU time and allocations are per call, for client and server combined, with %d callers:", manyCallers),
		columns: []string{
			"option", "1 caller: p50, µs", "vs " + plain, fmt.Sprintf("%d callers: calls/s", manyCallers), "vs " + plain,
			"CPU, µs", "vs " + plain, "allocations",
		},
	}
	one, many := seriesOf(results, plain, 0), seriesOf(results, plain, 1)
	for _, r := range results {
		t.add(r.name, number(r.series[0].median(p50)), r.series[0].to(one, p50), number(r.series[1].median(rate)), r.series[1].to(many, rate),
			number(r.series[1].median(cpu)), r.series[1].to(many, cpu), number(r.series[1].median(allocs)))
	}
	return []table{t}
}
