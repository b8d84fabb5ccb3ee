package main

import (
	"slices"
	"time"
)

var wanSection = versus("wan",
	"Transfers in CBOR over a link of 500 Mbit/s (62.5 MB/s), with round trips of 30 and 100 ms:",
	slices.Concat(transfersOver(link{30 * time.Millisecond, 500}), transfersOver(link{100 * time.Millisecond, 500})),
).inLinkRounds()

func transfersOver(l link) []match {
	values := func(name, experiment string, subject, reference contender) match {
		return pair(name+", "+l.String(), subject, reference, func(s settings) task {
			return task{Operation: experiment, Size: s.large, Callers: 1, Span: s.span, WarmUp: firstRound}
		}, throughput).over(l)
	}
	stream := func(name, experiment string, itemBytes int, f figure) match {
		return pair(name+", "+l.String(), mpregCBORService, grpcDefaultService, func(s settings) task {
			return task{Operation: experiment, Size: itemBytes, Callers: 1, Span: 2 * s.span, WarmUp: firstRound}
		}, f).over(l)
	}
	return []match{
		values("16 MiB result", resultExperiment, mpregCBORService, grpcDefaultService),
		values("16 MiB between nodes", intermediateExperiment, mpregTwoNodes, grpcTwoServers),
		stream("result stream", downloadExperiment, bulkItem, throughput),
		stream("input stream", uploadExperiment, bulkItem, throughput),
		stream("small items", downloadExperiment, smallItem, itemRate),
	}
}

var throughput = figure{"MB/s", func(s sample) float64 { return float64(s.Payload) / 1e6 / s.Elapsed.Seconds() }}
