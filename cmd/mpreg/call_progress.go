package main

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
)

// inputProgress shows on a terminal how much of an input stream has been read.
type inputProgress struct {
	input   *inputFile
	started time.Time
	cancel  context.CancelFunc
	drawing sync.WaitGroup

	mu      sync.Mutex // orders the writes to the terminal
	display *screen.Display
	visible bool
}

// showProgress draws the progress of input until stop is called. A short call shows nothing.
func showProgress(d *screen.Display, input *inputFile) *inputProgress {
	ctx, cancel := context.WithCancel(context.Background())
	p := &inputProgress{input: input, started: time.Now(), cancel: cancel, display: d}
	p.drawing.Go(func() {
		for ticks := time.Tick(100 * time.Millisecond); tick(ctx, ticks); {
			p.draw()
		}
	})
	return p
}

// stop ends the drawing and erases the progress.
func (p *inputProgress) stop() {
	p.cancel()
	p.drawing.Wait()
	p.erase()
}

// draw never leaves the cursor's line, so it cannot overwrite what other commands of a pipeline have printed.
func (p *inputProgress) draw() {
	p.mu.Lock()
	defer p.mu.Unlock()
	columns, _ := p.display.Size()
	p.display.Send("\r" + screen.EraseLine + p.line(time.Since(p.started)).Text(columns-1, p.display.Colour))
	p.visible = true
}

func (p *inputProgress) erase() {
	if p.visible {
		p.display.Send("\r" + screen.EraseLine)
		p.visible = false
	}
}

// line describes the progress after the given time.
func (p *inputProgress) line(elapsed time.Duration) screen.Row {
	read, size := p.input.read.Load(), p.input.size
	amount := screen.ByteSize(read)
	if size > 0 && read <= size { // a file may grow
		amount = fmt.Sprintf("%d%%, %s of %s", 100*read/size, amount, screen.ByteSize(size))
	}
	rate := screen.ByteSize(int64(float64(read) / elapsed.Seconds()))
	return screen.Row{screen.Plain.Of(amount), screen.Faint.Of(", " + rate + "/s  " + p.input.name)}
}

// above returns a writer for whole lines of output that may go to the same terminal as the progress.
func (p *inputProgress) above(w io.Writer) io.Writer {
	return writerFunc(func(text []byte) (int, error) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.erase()
		return w.Write(text)
	})
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }
