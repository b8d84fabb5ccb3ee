package main

import (
	"fmt"
	"runtime/debug"
	"strconv"
	"strings"
)

var echoSection = contenderSection("echo", contenders, echoTasks(1, manyCallers), echoTables)

// echoMany is the index of the task with manyCallers.
const echoMany = 1

// echoTasks returns the tasks of sections whose clients echo messages.
func echoTasks(callers ...int) func(settings) []task {
	return func(s settings) (tasks []task) {
		for _, n := range callers {
			tasks = append(tasks, task{Operation: echoOperation, Size: s.echo, Callers: n, Span: s.span})
		}
		return tasks
	}
}

// rivals are the contenders whose calls/s are compared with those of all
// others.
var rivals = []string{netRPC.name, grpcGo.name}

func echoTables(s settings, results []*result) []table {
	t := table{
		title:   fmt.Sprintf("Echo of a %d B payload over one connection, except that drpc needs one for each caller. CPU time, allocations and allocated bytes are per call, with %d callers:", s.echo, manyCallers),
		columns: []string{"echo", "1 caller: p50, µs", "vs " + baseline, strconv.Itoa(manyCallers) + " callers: calls/s"},
	}
	for _, rival := range rivals {
		t.columns = append(t.columns, "vs "+rival)
	}
	t.columns = append(t.columns, "CPU, µs", "vs "+baseline, "allocations, client + server", "bytes, client + server")
	for _, r := range results {
		one, many := r.series[0], r.series[echoMany]
		row := []string{r.name, number(one.median(p50)), one.to(seriesOf(results, baseline, 0), p50), number(many.median(rate))}
		for _, rival := range rivals {
			row = append(row, many.to(seriesOf(results, rival, echoMany), rate))
		}
		t.add(append(row, number(many.median(cpu)), many.to(seriesOf(results, baseline, echoMany), cpu),
			fmt.Sprintf("%.0f + %.0f", many.median(clientAllocs), many.median(serverAllocs)),
			number(many.median(clientAllocated))+" + "+number(many.median(serverAllocated)))...)
	}
	t.note, t.plot = versions(), echoPlot(results)
	return []table{t}
}

// versions names the libraries of the contenders, or returns "" if the program
// was built without them.
func versions() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	var all []string
	for _, library := range []string{
		"google.golang.org/grpc", "connectrpc.com/connect", "github.com/containerd/ttrpc", "storj.io/drpc",
		"github.com/nats-io/nats.go", "github.com/nats-io/nats-server/v2",
	} {
		for _, module := range info.Deps {
			if module.Path == library {
				all = append(all, library+" "+module.Version)
			}
		}
	}
	if len(all) == 0 {
		return ""
	}
	return "Library versions: " + strings.Join(all, ", ") + "."
}

// echoPlot draws the three figures by which most readers compare.
func echoPlot(results []*result) string {
	panels := []panel{
		{title: fmt.Sprintf("Calls per second, %d callers", manyCallers), better: "higher is better"},
		{title: "CPU time per call, µs", better: "lower is better"},
		{title: "Median latency, 1 caller, µs", better: "lower is better"},
	}
	var rows []string
	for _, r := range results {
		rows = append(rows, r.name)
		panels[0].values = append(panels[0].values, r.series[echoMany].median(rate))
		panels[1].values = append(panels[1].values, r.series[echoMany].median(cpu))
		panels[2].values = append(panels[2].values, r.series[0].median(p50))
	}
	return plot(rows, isMpreg, panels)
}
