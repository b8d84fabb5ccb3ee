package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
	"github.com/mpreg/mpreg/codec"
)

// format is the flag -o of the commands that call no node.
type format struct {
	Output string `short:"o" enum:"text,json" default:"text" placeholder:"FORMAT" help:"Output format: text or json. [default: ${default}]"`
}

// print prints a line for people, or the value as a line of JSON.
func (f format) print(w io.Writer, value any, text string) error {
	if f.Output == "json" {
		return screen.Encoder(screen.Escaping(w)).Encode(value) // a pipe often leads to a terminal
	}
	_, err := fmt.Fprintln(w, text)
	return err
}

func (t *target) print(w io.Writer, value any, text string) error {
	f := format{t.Output}
	return f.print(w, value, text)
}

// printValue writes a result and a newline. As JSON these are the bytes that
// came. As text a string is written as it is and anything else indented, with
// unchanged numbers.
func (t *target) printValue(w io.Writer, v mpreg.Value) error {
	data, err := asJSON(v)
	if err != nil {
		return err
	}
	if t.Output == "json" {
		return writeLine(w, data)
	}
	if s, ok := asString(data); ok {
		return writeLine(w, []byte(s))
	}
	return writeIndented(w, data)
}

// printItem writes an item of a stream and a newline. As text a string is
// written as it is. Anything else is one line of JSON.
func (t *target) printItem(w io.Writer, v mpreg.Value) error {
	data, err := asJSON(v)
	if err != nil {
		return err
	}
	if s, ok := asString(data); ok && t.Output == "text" {
		return writeLine(w, []byte(s))
	}
	var line bytes.Buffer
	if err := json.Compact(&line, data); err != nil {
		return err
	}
	return writeLine(w, line.Bytes())
}

// asString decodes a JSON string, and reports whether data is one.
func asString(data []byte) (s string, ok bool) {
	ok = len(data) > 0 && data[0] == '"' && json.Unmarshal(data, &s) == nil
	return s, ok
}

// asJSON returns the bytes of a value. It converts them only if another codec
// than JSON made them.
func asJSON(v mpreg.Value) ([]byte, error) {
	v, err := v.In(codec.JSON{})
	return v.Bytes(), err
}

func writeIndented(w io.Writer, data []byte) error {
	var b bytes.Buffer
	if err := json.Indent(&b, data, "", "  "); err != nil {
		return err
	}
	return writeLine(w, b.Bytes())
}

func writeJSON(w io.Writer, v any) error {
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	return encoder.Encode(v)
}

func writeLine(w io.Writer, data []byte) error {
	_, err := w.Write(append(slices.Clip(data), '\n'))
	return err
}

// printResponse writes the results of a request and, if it asked for them, its
// levels and the summary of its execution.
func (t *target) printResponse(w io.Writer, r *mpreg.Response) error {
	if t.Output == "json" {
		object, err := r.AppendJSON(nil)
		if err != nil {
			return err
		}
		return writeLine(w, object)
	}
	results, err := resultsOf(r.Results)
	if err != nil {
		return err
	}
	if err := writeIndented(w, results); err != nil || r.Levels == nil && r.Summary == nil {
		return err
	}
	return writeReport(w, r)
}

// resultsOf returns results as a JSON object.
func resultsOf(results map[string]mpreg.Value) ([]byte, error) {
	return (&mpreg.Response{Results: results}).AppendJSON(nil)
}

func round(d time.Duration) time.Duration { return d.Round(time.Microsecond) }

// writeReport writes the levels and the summary as a table below the results.
func writeReport(w io.Writer, r *mpreg.Response) error {
	var lines [][]string
	add := func(name string, d time.Duration, more ...string) {
		lines = append(lines, append([]string{name, round(d).String()}, more...))
	}
	for _, level := range r.Levels {
		results, err := resultsOf(level.Results)
		if err != nil {
			return err
		}
		var line bytes.Buffer
		if err := json.Compact(&line, results); err != nil {
			return err
		}
		add(fmt.Sprintf("level %d", level.Index), level.Duration, line.String())
	}
	if s := r.Summary; s != nil {
		if r.Levels == nil {
			for i, d := range s.Levels {
				add(fmt.Sprintf("level %d", i), d)
			}
		}
		add("total", s.Duration, fmt.Sprintf("slowest: level %d, commands in parallel: %d, on other nodes: %d",
			s.SlowestLevel, s.ParallelCommands, s.Hops))
	}
	_, err := fmt.Fprintf(w, "\n%s", screen.Aligned(lines))
	return err
}
