package mpreg

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/wire"
)

// Response holds the results of a [Request]. Several goroutines may read it.
type Response struct {
	// Results has the results of the leaves, and of the commands given to
	// [Request.Return], by the names of the commands.
	Results map[string]Value

	// Levels has the results level by level. It is empty unless the request asked for
	// it.
	Levels []Level

	// Summary says how the execution went. It is nil unless the request asked for it.
	Summary *Summary

	// LeftOut has the optional commands that failed, for which a fallback stands. [Response.Err] and
	// [Response.Missing] look there.
	LeftOut []LeftOut

	request *Request
	names   []string
}

// Level has the results of the commands of one level. The level of a command is the
// length of the longest path to it from a command without inputs. Commands start when
// their own inputs are ready, so levels overlap in time.
type Level struct {
	Index    int
	Results  map[string]Value // by the names of the commands
	Ended    time.Time        // when the last command ended, by the node's clock
	Duration time.Duration    // from the start of the first command to Ended
}

// Summary says how the execution of a request went.
type Summary struct {
	Duration         time.Duration   // of the execution, without the time that messages travel between client and node
	Levels           []time.Duration // how long each level took
	SlowestLevel     int             // the index of the level that took longest
	ParallelCommands int             // commands that ran while another one did
	Hops             int             // commands that ran on another node than the one that the client asked
}

// Get decodes the result of a command. A response has only the results of leaves and of
// commands given to [Request.Return]. For other commands the error is an *[Error] with
// [NotFound].
func Get[T any](r *Response, c *Command) (T, error) {
	var out T
	v, err := r.Value(c)
	if err != nil {
		return out, err
	}
	err = decodeResult(v, &out, r.names[c.index], c.function)
	return out, err
}

// Value returns the encoded result of a command. Its errors are those of [Get].
func (r *Response) Value(c *Command) (Value, error) {
	if c.request != r.request || c.index >= len(r.names) {
		return Value{}, newError(NotFound, ExecutedYes, "the command was not part of the request when it was sent").
			at("", c.function, "")
	}
	v, ok := r.Results[r.names[c.index]]
	if !ok {
		return Value{}, newError(NotFound, ExecutedYes, "the result was not returned, as other commands use it: ask for it with Return").
			at(r.names[c.index], c.function, "")
	}
	return v, nil
}

func newResponse(request *Request, names []string, w *wire.Response) *Response {
	r := &Response{request: request, names: names, Results: make(map[string]Value, len(w.Results))}
	for _, result := range w.Results {
		r.Results[result.Name] = result.Value
	}
	for _, out := range w.LeftOut {
		r.LeftOut = append(r.LeftOut, LeftOut{Command: out.Name, Loc: out.Loc, Err: fromWire(out.Error)})
	}
	for _, l := range w.Intermediate {
		r.Levels = append(r.Levels, Level{
			Index: l.Index, Results: l.Results,
			Ended:    time.UnixMicro(int64(l.Timestamp * 1e6)),
			Duration: fromMilliseconds(l.ExecutionTimeMS),
		})
	}
	if s := w.Summary; s != nil {
		r.Summary = &Summary{
			Duration:         fromMilliseconds(s.TotalExecutionTimeMS),
			SlowestLevel:     s.BottleneckLevelIndex,
			ParallelCommands: s.ParallelCommandsExecuted,
			Hops:             s.CrossClusterHops,
		}
		for _, ms := range s.LevelExecutionTimes {
			r.Summary.Levels = append(r.Summary.Levels, fromMilliseconds(ms))
		}
	}
	return r
}

// fromMilliseconds returns a time of the protocol as a Duration.
func fromMilliseconds(ms float64) time.Duration { return time.Duration(ms * float64(time.Millisecond)) }

// LeftOut says why a fallback stands for the result of an optional command.
type LeftOut struct {
	Command string // its name
	Loc     string // of the call that failed, if the command ran [Command.AtEach] of several locs; else empty
	Err     *Error
}

// Err says why a fallback stands for the result of an optional command, or of some of its calls if it ran
// [Command.AtEach] of several locs. The error is an *[Error], or joins several. It is nil if the command has
// ended well.
func (r *Response) Err(c *Command) error {
	var list []error
	for _, out := range r.leftOutOf(c) {
		list = append(list, out.Err)
	}
	if len(list) == 1 {
		return list[0]
	}
	return errors.Join(list...)
}

// Missing returns the locs of [Command.AtEach] for which the list of results has the fallback. A loc with a "*"
// at its end was offered nowhere, so that the list has nothing for it.
func (r *Response) Missing(c *Command) []string {
	var locs []string
	for _, out := range r.leftOutOf(c) {
		if out.Loc != "" {
			locs = append(locs, out.Loc)
		}
	}
	return locs
}

// leftOutOf returns what was left out of the result of a command.
func (r *Response) leftOutOf(c *Command) []LeftOut {
	if c == nil || c.request != r.request || c.index >= len(r.names) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.LeftOut), func(out LeftOut) bool { return out.Command != r.names[c.index] })
}

// AppendJSON appends the response to dst, as "mpreg run -o json" prints it: an object with the
// results by the names of their commands. If the request asked for levels or a summary, the
// object has the members results, levels and summary instead. The results are the bytes that
// came, unless they came in another codec.
func (r *Response) AppendJSON(dst []byte) ([]byte, error) {
	if r.Levels == nil && r.Summary == nil {
		return appendResults(dst, r.Results)
	}
	dst, err := appendResults(append(dst, `{"results":`...), r.Results)
	if err != nil {
		return nil, err
	}
	for i, level := range r.Levels { // not by encoding/json, which would rewrite the results
		separator := ","
		if i == 0 {
			separator = `,"levels":[`
		}
		dst = fmt.Appendf(dst, `%s{"index":%d,"duration_ms":%v,"ended":"%s","results":`,
			separator, level.Index, observe.Milliseconds(round(level.Duration)), level.Ended.UTC().Format(time.RFC3339Nano))
		if dst, err = appendResults(dst, level.Results); err != nil {
			return nil, err
		}
		dst = append(dst, '}')
	}
	if r.Levels != nil {
		dst = append(dst, ']')
	}
	if r.Summary != nil {
		summary, err := json.Marshal(summaryJSON(r.Summary))
		if err != nil {
			return nil, err
		}
		dst = append(append(dst, `,"summary":`...), summary...)
	}
	return append(dst, '}'), nil
}

// appendResults appends results as a JSON object, sorted by the commands' names.
func appendResults(dst []byte, results map[string]Value) ([]byte, error) {
	dst = append(dst, '{')
	for i, name := range slices.Sorted(maps.Keys(results)) {
		if i > 0 {
			dst = append(dst, ',')
		}
		key, err := codec.JSON{}.Append(dst, name)
		if err != nil {
			return nil, err
		}
		v, err := results[name].In(codec.JSON{})
		if err != nil {
			return nil, err
		}
		dst = append(append(key, ':'), v.Bytes()...)
	}
	return append(dst, '}'), nil
}

// summary is a [Summary] for programs.
type summary struct {
	DurationMS       float64   `json:"duration_ms"`
	LevelsMS         []float64 `json:"levels_ms"`
	SlowestLevel     int       `json:"slowest_level"`
	ParallelCommands int       `json:"parallel_commands"`
	Hops             int       `json:"hops"`
}

func summaryJSON(s *Summary) summary {
	levels := make([]float64, len(s.Levels))
	for i, d := range s.Levels {
		levels[i] = observe.Milliseconds(round(d))
	}
	return summary{observe.Milliseconds(round(s.Duration)), levels, s.SlowestLevel, s.ParallelCommands, s.Hops}
}

// round undoes what the way through a number of milliseconds has changed.
func round(d time.Duration) time.Duration { return d.Round(time.Microsecond) }
