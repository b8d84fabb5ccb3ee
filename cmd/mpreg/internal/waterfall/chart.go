package waterfall

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
)

// Chart shows the commands of a request on a common time line, while they run. Its methods may be called
// concurrently.
type Chart struct {
	// After has, by name, the commands that a command waits for without using their results. Set it before use.
	After map[string][]string

	mu     sync.Mutex
	latest []mpreg.Event     // of each command that is running or may be shown
	index  map[string]int    // in latest, by command
	names  map[string]string // of nodes, by id
	ended  time.Time         // zero while the request runs

	kept        int                     // len(latest) after the last prune
	pruned      map[mpreg.EventKind]int // counts the commands that were removed from latest
	first, last time.Time               // the earliest start and the latest event
}

// keptCommands is how many ended commands survive a prune. It exceeds the height of a terminal.
const keptCommands = 500

// Note takes an event of the request.
func (w *Chart) Note(e mpreg.Event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.index == nil {
		w.index, w.pruned = make(map[string]int), make(map[mpreg.EventKind]int)
		w.first, w.last = startOf(e), e.Time
	}
	if startOf(e).Before(w.first) {
		w.first = startOf(e)
	}
	if e.Time.After(w.last) {
		w.last = e.Time
	}
	if i, ok := w.index[e.Command]; ok {
		w.latest[i] = e
		return
	}
	if len(w.latest) >= w.kept+keptCommands {
		w.prune()
	}
	w.index[e.Command], w.latest = len(w.latest), append(w.latest, e)
}

// prune replaces the ended commands that cannot be shown with counts, so that a picture costs the same
// however many elements a fan-out has.
func (w *Chart) prune() {
	slices.SortFunc(w.latest, byNotability)
	clear(w.index)
	kept, ended := w.latest[:0], 0
	for i := range w.latest {
		e := &w.latest[i]
		if e.Kind != mpreg.CommandStarted {
			if ended++; ended > keptCommands {
				w.pruned[e.Kind]++
				continue
			}
		}
		w.index[e.Command], kept = len(kept), append(kept, *e)
	}
	w.latest, w.kept = kept, len(kept)
}

// Name takes the names of nodes.
func (w *Chart) Name(names map[string]string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.names = names
}

// End notes that the request is over. Commands that have not ended were canceled.
func (w *Chart) End(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ended = now
}

// Show draws the waterfall until stop is called. The last picture stays.
func (w *Chart) Show(d *screen.Display) (stop func()) {
	draw := func() {
		columns, rows := d.Size()
		d.Draw(w.picture(time.Now(), columns, rows-1))
	}
	ctx, cancel := context.WithCancel(context.Background())
	var drawing sync.WaitGroup
	drawing.Go(func() {
		ticks := time.Tick(100 * time.Millisecond)
		for {
			select {
			case <-ticks:
				draw()
			case <-ctx.Done():
				return
			}
		}
	})
	return func() {
		cancel()
		drawing.Wait()
		draw()
	}
}

// startOf returns when the command of an event started.
func startOf(e mpreg.Event) time.Time { return e.Time.Add(-e.Duration) }

// picture returns a row for each command that fits, and a summary. It is empty before a command has started.
func (w *Chart) picture(now time.Time, columns, rows int) []screen.Row {
	w.mu.Lock()
	steps, names, ended := slices.Clone(w.latest), w.names, w.ended
	start, whole, counts := w.first, max(w.last.Sub(w.first), 1), maps.Clone(w.pruned)
	w.mu.Unlock()
	if len(steps) == 0 {
		return nil
	}
	unfinished := "running"
	if !ended.IsZero() {
		now, unfinished = ended, "canceled"
	}
	all := len(steps) + counts[mpreg.CommandFinished] + counts[mpreg.CommandFailed]
	for i := range steps {
		e := &steps[i]
		if e.Kind == mpreg.CommandStarted && now.After(e.Time) {
			e.Time, e.Duration = now, now.Sub(e.Time)
		}
		whole = max(whole, e.Time.Sub(start))
		counts[e.Kind]++
	}
	shown := notable(steps, max(rows-2, 1))
	lines := []screen.Row{screen.Titles("COMMAND", "FUNCTION", "NODE", "", "TIME", "RESULT")}
	for _, e := range shown {
		result, colour := screen.Plain.Of(screen.ByteSize(int64(e.Bytes))), screen.Cyan
		switch e.Kind {
		case mpreg.CommandStarted:
			result, colour = screen.Yellow.Of(unfinished), screen.Yellow
		case mpreg.CommandFailed:
			result, colour = screen.Red.Of("failed"), screen.Red
		}
		lines = append(lines, screen.Row{
			screen.Bold.Of(w.label(e.Command)), screen.Plain.Of(e.Function), screen.Plain.Of(cmp.Or(names[e.NodeID], e.NodeID[max(len(e.NodeID)-6, 0):], "-")),
			colour.Of(bar(startOf(e).Sub(start), e.Time.Sub(start), whole, max(min(columns*2/5, 60), 1))), screen.Plain.Of(screen.Brief(e.Duration)), result,
		})
	}
	summary := fmt.Sprintf("%s: %d finished", screen.Brief(whole), counts[mpreg.CommandFinished]) + also(counts[mpreg.CommandFailed], "failed") +
		also(counts[mpreg.CommandStarted], unfinished) + also(all-len(shown), "not shown")
	return append(screen.Grid("lllrrr", lines, columns), screen.Row{screen.Faint.Of(summary)})
}

// label names a command, or an element such as count[17], together with its predecessors.
func (w *Chart) label(name string) string {
	after, ok := w.After[name]
	if !ok {
		command, _, _ := strings.Cut(name, "[")
		after = w.After[command]
	}
	if len(after) == 0 {
		return name
	}
	return name + " (after " + strings.Join(after, ", ") + ")"
}

// also continues a list of counts, unless n is 0.
func also(n int, what string) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf(", %d %s", n, what)
}

func byStart(a, b mpreg.Event) int { return startOf(a).Compare(startOf(b)) }

// byNotability orders commands: failed, then running, then finished ones, each with the longest first.
func byNotability(a, b mpreg.Event) int {
	rank := func(kind mpreg.EventKind) int {
		return slices.Index([]mpreg.EventKind{mpreg.CommandFailed, mpreg.CommandStarted, mpreg.CommandFinished}, kind)
	}
	return cmp.Or(rank(a.Kind)-rank(b.Kind), cmp.Compare(b.Duration, a.Duration), byStart(a, b))
}

// notable returns the n most notable commands, in the order of their starts.
func notable(steps []mpreg.Event, n int) []mpreg.Event {
	if len(steps) > n {
		slices.SortFunc(steps, byNotability)
		steps = steps[:n]
	}
	slices.SortStableFunc(steps, byStart)
	return steps
}

// bar returns width cells that stand for the whole time. At least one of them is filled.
func bar(from, to, whole time.Duration, width int) string {
	at := func(d time.Duration) int { return int(float64(width)*float64(d)/float64(whole) + 0.5) }
	first := min(max(at(from), 0), width-1)
	last := min(max(at(to), first+1), width)
	return strings.Repeat(" ", first) + strings.Repeat("▆", last-first) + strings.Repeat(" ", width-last)
}
