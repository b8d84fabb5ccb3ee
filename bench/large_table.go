package main

// The tasks of largeSection.
const (
	largeSent = iota
	largeFetched
	largeSentMemory
	largeFetchedMemory
	largeNone
	largeBesideSent
	largeBesideFetched
)

// largeSection measures transfers of large values, and small calls meanwhile.
var largeSection = contenderSection("large", transfers, func(s settings) []task {
	small := task{Operation: smallOperation, Callers: 1, Span: s.span}
	return []task{
		largeSent:          {Operation: sendOperation, Size: s.large, Callers: 1, Span: s.span},
		largeFetched:       {Operation: fetchOperation, Size: s.large, Callers: 1, Span: s.span},
		largeSentMemory:    {Operation: sendOperation, Size: s.large, Callers: 1, Memory: true},
		largeFetchedMemory: {Operation: fetchOperation, Size: s.large, Callers: 1, Memory: true},
		largeNone:          small,
		largeBesideSent:    small.beside(sendOperation, s.bulk),
		largeBesideFetched: small.beside(fetchOperation, s.bulk),
	}
}, func(s settings, results []*result) []table {
	return []table{transferTable(s.large, results), besideTable(s.bulk, results)}
}).inLongRounds()

// transferTable has the figures of transfers alone.
func transferTable(size int, results []*result) table {
	t := table{
		title: "Sequential transfers of " + mebibytes(size) + ". Memory is the peak use of the client and of the servers, as a multiple of the value's size:",
		columns: []string{
			"transfer", "upload: MB/s", "vs " + bareWebsocket, "client memory", "server memory",
			"download: MB/s", "vs " + bareWebsocket, "client memory", "server memory",
		},
	}
	speed := func(s sample) float64 { return float64(size) / 1e6 / s.P50.Seconds() }
	for _, r := range results {
		row := []string{r.name}
		for _, tasks := range [][2]int{{largeSent, largeSentMemory}, {largeFetched, largeFetchedMemory}} {
			alone, memory := r.series[tasks[0]], r.series[tasks[1]]
			row = append(row, number(alone.median(speed)), alone.to(seriesOf(results, bareWebsocket, tasks[0]), speed),
				ratio(memory.median(clientPeak), float64(size)), ratio(memory.median(serverPeak), float64(size)))
		}
		t.add(row...)
	}
	return t
}

// besideTable has the figures of small calls during a transfer.
func besideTable(size int, results []*result) table {
	t := table{
		title: "Latency of one caller's small calls while a single " + mebibytes(size) + " value is transferred on the same connection:",
		columns: []string{
			"small calls", "no transfer: p50, µs", "p99, µs", "during upload: p50, µs", "p99, µs", "max, µs", "transfer, ms",
			"during download: p50, µs", "p99, µs", "max, µs", "transfer, ms",
		},
	}
	for _, r := range results {
		none := r.series[largeNone]
		row := []string{r.name, number(none.median(p50)), number(none.median(p99))}
		for _, task := range []int{largeBesideSent, largeBesideFetched} {
			s := r.series[task]
			row = append(row, number(s.median(p50)), number(s.median(p99)), number(s.median(worst)), number(s.median(transferSeconds)*1000))
		}
		t.add(row...)
	}
	return t
}
