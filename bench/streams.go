package main

import "time"

// lan is a link on which only the delay matters.
var lan = link{2 * time.Millisecond, 10_000}

// shortStream is the number of items in a stream of the sections below.
const shortStream = 2000

var streamsSection = versus("streams",
	"Items of about 30 B on loopback, in streams of 2,000. Ping-pong sends one item each way on an open stream:",
	[]match{
		smallItems("down, CBOR", link{}, downloadExperiment, mpregCBORService),
		smallItems("down, JSON", link{}, downloadExperiment, mpregJSONService),
		smallItems("up, CBOR", link{}, uploadExperiment, mpregCBORService),
		smallItems("up, JSON", link{}, uploadExperiment, mpregJSONService),
		smallItems("ping-pong, CBOR", link{}, pingPongExperiment, mpregCBORService),
	})

var lanSection = versus("lan",
	"Items of about 30 B in CBOR, in streams of 2,000, with a round trip of 2 ms:",
	[]match{
		smallItems("down", lan, downloadExperiment, mpregCBORService),
		smallItems("up", lan, uploadExperiment, mpregCBORService),
	})

var itemRate = figure{"items/s", rate}

func smallItems(name string, l link, experiment string, subject contender) match {
	return pair(name, subject, grpcTunedService, func(s settings) task {
		return task{Operation: experiment, Size: smallItem, Items: shortStream, Callers: 1, Span: s.span}
	}, itemRate, figure{"CPU per item, µs", cpu}).over(l)
}
