package main

import "fmt"

// timeSection shows where the CPU time of an echo goes.
var timeSection = contenderSection("time", []contender{mpregEcho("mpreg cbor", echoMessage, cbor), netRPC.contender(messageMethod)}, func(s settings) []task {
	// A profile has a sample of each 10 ms: it takes longer to get enough of them.
	return []task{{Operation: echoOperation, Size: s.echo, Callers: manyCallers, Span: 4 * s.span, Profile: true}}
}, timeTables).inLongRounds()

// timeTables has a row for each purpose. Each end of each contender has a column.
func timeTables(s settings, results []*result) []table {
	t := table{
		title:   fmt.Sprintf("CPU time of a %d B echo in µs per call, with %d callers:", s.echo, manyCallers),
		columns: []string{"CPU time, µs"},
	}
	var names []string
	for _, p := range append(append([]purpose{}, deepPurposes...), purposes...) {
		names = append(names, p.name)
	}
	names = append(names, otherPurpose)
	rows := make([][]string, len(names)+1)
	for i, name := range names {
		rows[i] = []string{name}
	}
	rows[len(names)] = []string{"total"}
	for _, r := range results {
		var ofClient, ofServer cpuBreakdown
		for _, s := range r.series[0] {
			ofClient, ofServer = ofClient.plus(s.ClientSpent), ofServer.plus(s.ServerSpent)
		}
		client, server := r.series[0].median(clientCPU), r.series[0].median(serverCPU)
		t.columns = append(t.columns, r.name+": client", "server")
		for i, name := range names {
			rows[i] = append(rows[i], number(ofClient.share(name)*client), number(ofServer.share(name)*server))
		}
		rows[len(names)] = append(rows[len(names)], number(client), number(server))
	}
	t.rows = rows
	return []table{t}
}
