package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/textfile" //nolint:depguard // reads files as a node does
)

// inputFlags select the file for a call's input stream.
type inputFlags struct {
	Input *string `xor:"input" placeholder:"FILE" help:"Stream the bytes of FILE to the function, or standard input if FILE is -."`
	Items *string `xor:"input" placeholder:"FILE" help:"Stream each line of FILE to the function as a JSON item, or of standard input if FILE is -."`
	Quiet bool    `help:"Do not show the progress of --input or --items on a terminal."`
}

// inputFile is the source of an input stream.
type inputFile struct {
	name  string
	r     io.Reader
	close func()
	lines bool         // it is NDJSON rather than bytes
	typed bool         // it is a terminal
	size  int64        // negative unless it is a regular file
	read  atomic.Int64 // bytes
}

// openInput opens the file that the flags name. It returns nil if there is none.
func (f *inputFlags) openInput(std stdio) (*inputFile, error) {
	name := cmp.Or(f.Input, f.Items)
	if name == nil {
		return nil, nil
	}
	in := &inputFile{name: "standard input", r: std.in, close: func() {}, lines: f.Items != nil, size: -1}
	if path := unshield(*name); path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return nil, fmt.Errorf("reading the input stream: %w", err)
		}
		in.name, in.r, in.close = path, file, func() { _ = file.Close() } // it was only read
	}
	file, ok := in.r.(*os.File)
	if !ok {
		return in, nil
	}
	switch info, err := file.Stat(); {
	case err != nil: // a read will report it
	case info.IsDir():
		in.close()
		return nil, fmt.Errorf("reading the input stream: %s is a directory", in.name)
	case info.Mode().IsRegular():
		in.size = info.Size()
	case info.Mode()&os.ModeCharDevice != 0:
		in.typed = term.IsTerminal(int(file.Fd()))
	}
	return in, nil
}

// insert returns args with the stream in place of the word "-", or else after the positional arguments.
func (in *inputFile) insert(ctx context.Context, args []any, words []string) ([]any, error) {
	r := readerFunc(func(p []byte) (int, error) { return in.readUnlessInterrupted(ctx, p) })
	var stream any = mpreg.Input(r)
	if in.lines {
		stream = func(yield func(mpreg.Value, error) bool) {
			if err := in.eachItem(r, yield); err != nil {
				yield(mpreg.Value{}, err)
			}
		}
	}
	i := slices.Index(words, "-")
	if i < 0 {
		return slices.Insert(args, len(words), stream), nil
	}
	if slices.Contains(words[i+1:], "-") {
		return nil, errors.New(`only one argument can be -, the place of the input stream; write the string as '"-"'`)
	}
	args[i] = stream
	return args, nil
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// signalDelay is how long a signal may take to cancel the command's context.
const signalDelay = 50 * time.Millisecond

// readUnlessInterrupted reads from the file. Ctrl-C also ends the program that writes to a pipe, and the
// end of the pipe may be noticed before the signal. That must not pass for the end of the input.
func (in *inputFile) readUnlessInterrupted(ctx context.Context, p []byte) (int, error) {
	n, err := in.r.Read(p)
	in.read.Add(int64(n))
	if err == io.EOF && in.size < 0 { //nolint:errorlint // a wrapped EOF is a failure
		select {
		case <-ctx.Done():
			err = ctx.Err()
		case <-time.After(signalDelay):
		}
	}
	return n, err
}

// maxLineBytes limits the memory for a line, in case the file has no newlines. It is the default
// message limit of a node.
const maxLineBytes = 64 << 20

// eachItem yields the JSON value on each line of r that is not blank.
func (in *inputFile) eachItem(r io.Reader, yield func(mpreg.Value, error) bool) error {
	// The decoder waits for three bytes, which would hold back a first line such as "1". It is needed only
	// after a byte order mark, and none begins with ASCII.
	buffered := bufio.NewReader(r)
	first, err := buffered.Peek(1)
	if errors.Is(err, io.EOF) {
		return nil
	} else if err != nil {
		return err
	}
	if r = buffered; first[0] >= utf8.RuneSelf {
		r = textfile.NewReader(r)
	}
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, maxLineBytes)
	number := 1
	for ; lines.Scan() && lines.Err() == nil; number++ { // after an error, the last line may be incomplete
		line := bytes.TrimSpace(lines.Bytes())
		if len(line) == 0 {
			continue
		}
		var item json.RawMessage
		if err := json.Unmarshal(line, &item); err != nil {
			return fmt.Errorf("line %d of %s is not a JSON value: %w", number, in.name, err)
		}
		if !yield(codec.Raw(codec.JSON{}, item), nil) {
			return nil
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("line %d of %s exceeds %s; to stream bytes, use --input", number, in.name, screen.ByteSize(maxLineBytes))
	}
	return lines.Err()
}
