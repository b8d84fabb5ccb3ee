package overview

import (
	"cmp"
	"strings"

	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
	"github.com/mpreg/mpreg/internal/diagnosis"
)

// A Problem is a [diagnosis.Problem] as mpreg top and mpreg doctor print it.
type Problem struct {
	Kind     string   `json:"kind"`
	Severity string   `json:"severity"`
	Function string   `json:"function,omitempty"`
	Locs     []string `json:"locs,omitempty"` // one for each shard
	Nodes    []string `json:"nodes,omitempty"`
	Title    string   `json:"title"`
	Text     string   `json:"text"`              // the title and the details
	Message  string   `json:"message,omitempty"` // of the latest error

	// Effect is set if the last problem before this one that is not an effect may have caused it.
	Effect bool `json:"effect,omitempty"`

	Detail string `json:"-"`
}

// kindNames has the kinds in JSON, where they differ. Those are documented for scripts, and coarser than the kinds of the rules.
var kindNames = map[diagnosis.Kind]string{
	diagnosis.Dead: "node", diagnosis.Suspect: "node", diagnosis.NotResponding: "node",
	diagnosis.Failing: "errors", diagnosis.Unroutable: "errors", diagnosis.TimedOut: "errors",
	diagnosis.Rejected: "errors", diagnosis.Unknown: "errors", diagnosis.Recent: "errors",
	diagnosis.NoProvider: "no_provider", diagnosis.LongRunning: "hung", diagnosis.Slow: "slow",
	diagnosis.Signature: "signature", diagnosis.Certificate: "certificate",
	diagnosis.NodeCrashLoop: "node_crash_loop", diagnosis.WorkerCrashLoop: "worker_crash_loop",
}

var severityStyles = map[string]screen.Style{"critical": screen.Red, "warning": screen.Yellow, "recent": screen.Faint}

// ProblemsOf diagnoses a sample.
func ProblemsOf(sample *diagnosis.Sample) []Problem {
	list := []Problem{}
	for _, found := range diagnosis.Diagnose(sample) {
		p := Problem{
			Kind: cmp.Or(kindNames[found.Kind], string(found.Kind)), Severity: found.Severity(), Function: found.Function, Nodes: found.Nodes,
			Title: found.Title, Text: found.Title + ". " + found.Detail, Message: found.Message, Detail: found.Detail,
			Effect: found.EffectOf != "",
		}
		if p.Kind == "errors" {
			p.Function = cmp.Or(p.Function, "(unknown)")
		}
		for _, locs := range found.Shards {
			if len(locs) > 0 {
				p.Locs = append(p.Locs, strings.Join(locs, "+"))
			}
		}
		list = append(list, p)
	}
	return list
}

// Indent returns the start of the problem's lines, which sets an effect below its cause.
func (p *Problem) Indent() string {
	if p.Effect {
		return "  | "
	}
	return ""
}

// rows returns the title, and the details and the message below it.
func (p *Problem) rows(columns int) []screen.Row {
	indent := p.Indent() + "  "
	rows := []screen.Row{{severityStyles[p.Severity].Of(p.Indent() + p.Severity + ": "), screen.Bold.Of(p.Title)}}
	for _, line := range wrapWords(p.Detail, columns-len(indent)) {
		rows = append(rows, screen.Row{screen.Plain.Of(indent + line)})
	}
	if p.Message != "" {
		rows = append(rows, screen.Row{screen.Plain.Of(indent + p.Message)})
	}
	return rows
}

// wrapWords breaks a text at spaces into lines of at most the given width. A longer word has a line of its own.
func wrapWords(text string, width int) (lines []string) {
	for word := range strings.SplitSeq(text, " ") {
		if last := len(lines) - 1; last >= 0 && screen.Cells(lines[last]+" "+word) <= width {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return lines
}
