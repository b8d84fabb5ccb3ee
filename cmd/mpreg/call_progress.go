package main

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"
)

// inputProgress shows on a terminal how much of an input stream has been read.
type inputProgress struct {
	input   *inputFile
	started time.Time
	cancel  context.CancelFunc
	drawing sync.WaitGroup

	mu      sync.Mutex // orders the writes to the terminal
	display *display
	visible bool
}

// showProgress draws the progress of input until stop is called. A short call shows nothing.
func showProgress(d *display, input *inputFile) *inputProgress {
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
	columns, _ := p.display.size()
	p.display.send("\r" + eraseLine + p.line(time.Since(p.started)).text(columns-1, p.display.colour))
	p.visible = true
}

func (p *inputProgress) erase() {
	if p.visible {
		p.display.send("\r" + eraseLine)
		p.visible = false
	}
}

// line describes the progress after the given time.
func (p *inputProgress) line(elapsed time.Duration) row {
	read, size := p.input.read.Load(), p.input.size
	amount := byteSize(read)
	if size > 0 && read <= size { // a file may grow
		amount = fmt.Sprintf("%d%%, %s of %s", 100*read/size, amount, byteSize(size))
	}
	rate := byteSize(int64(float64(read) / elapsed.Seconds()))
	return row{plain.of(amount), faint.of(", " + rate + "/s  " + p.input.name)}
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
