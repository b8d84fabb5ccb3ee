package main

import (
	"errors"
	"fmt"
)

// The operations of a shop's client. Its streams are downloadExperiment and uploadExperiment.
const (
	placeOperation      = "place"
	quoteOperation      = "quote"
	getOperation        = "get"
	getDecimalOperation = "get decimal"
	getParsedOperation  = "get parsed"
	putOperation        = "put"
	archiveOperation    = "archive"
	saveOperation       = "save"
	listOperation       = "list"
	saveAllOperation    = "save all"
)

var exactSection = matchSection("exact", []match{
	shopCalls("small struct, filled in", placeOperation, manyCallers),
	shopCalls("small struct, returned", quoteOperation, manyCallers),
	shopCalls("get an order of 2 kB", getOperation, manyCallers),
	shopCalls("send it, unchanged", putOperation, manyCallers),
	shopCalls("send it, read-only", archiveOperation, manyCallers),
	shopCalls("save it, filling in 13 IDs", saveOperation, manyCallers),
	shopCalls("list of 100", listOperation, manyCallers),
	shopCalls("save 100, filling in IDs", saveAllOperation, manyCallers),
	shopCalls("get an order, UUIDs and decimals", getDecimalOperation, manyCallers),
	shopCalls("the same, if gRPC converts those", getParsedOperation, manyCallers),
	pair("get an order, TLS", mpregShop(true), grpcShop(true), shopTask(getOperation, manyCallers)),
	shopCalls("1 caller, small struct", placeOperation, 1),
	shopCalls("1 caller, get an order", getOperation, 1),
	shopStream("1 caller, stream down", downloadExperiment),
	shopStream("1 caller, stream up", uploadExperiment),
}, exactTables)

func shopCalls(name, operation string, callers int) match {
	return pair(name, mpregShop(false), grpcShop(false), shopTask(operation, callers))
}

func shopStream(name, experiment string) match {
	return shopCalls(name, experiment, 1).with(func(t *task) { t.Items = shortStream })
}

// shopTask has calls that cannot be canceled. Otherwise all callers would contend for the lock of the one context that they share.
func shopTask(operation string, callers int) func(settings) task {
	return func(s settings) task {
		return task{Operation: operation, Callers: callers, Span: s.span, Uncancelable: true}
	}
}

func exactTables(_ settings, finished []match) []table {
	t := table{
		title: fmt.Sprintf("A generated client beside grpc-go, with %d callers unless the row says otherwise. "+
			"CPU time is per call or stream item, summed over the client and the server. Above 1, mpreg is ahead:", manyCallers),
		columns: []string{"exact", "mpreg CPU, µs", "grpc-go CPU, µs", "CPU, grpc-go ÷ mpreg", "throughput, mpreg ÷ grpc-go"},
	}
	for _, m := range inEachBuild(finished) {
		subject, reference := m.sides(0)
		t.add(m.name, subject.format(cpu), reference.format(cpu), reference.to(subject, cpu), subject.to(reference, rate))
	}
	return []table{t}
}

// shared returns op for every caller. It must keep no state.
func shared(op operation) sized { return func(int) operation { return op } }

var errWrongResult = errors.New("the result is wrong")

// verified returns the error of a call or, if there is none, an error unless its result is right.
func verified(right bool, err error) error {
	if err == nil && !right {
		return errWrongResult
	}
	return err
}
