package main

import (
	"bytes"
	"context"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// readInput returns the text of a file or, for "-", all of standard input unless ctx is done first.
func readInput(ctx context.Context, file string, stdin io.Reader) ([]byte, error) {
	if file != "-" {
		return plainText(os.ReadFile(file))
	}
	type input struct {
		data []byte
		err  error
	}
	whole := make(chan input, 1)
	// A read of a terminal can't be interrupted. If ctx ends first, the
	// goroutine is left behind; the process ends at once anyway.
	go func() {
		data, err := plainText(io.ReadAll(stdin))
		whole <- input{data, err}
	}()
	select {
	case in := <-whole:
		return in.data, in.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// plainText returns what was read from a file as UTF-8: plainText(os.ReadFile(name)).
// Editors of Windows write a mark at the beginning of a file, and its PowerShell writes
// UTF-16.
func plainText(data []byte, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	unmarked := transform.Transformer(transform.Nop)
	if len(data) > 1 && (data[0] == 0) != (data[1] == 0) {
		order := unicode.LittleEndian
		if data[0] == 0 {
			order = unicode.BigEndian
		}
		unmarked = unicode.UTF16(order, unicode.IgnoreBOM).NewDecoder()
	}
	data = bytes.TrimPrefix(data, []byte("\ufeff"))
	text, _, err := transform.Bytes(unicode.BOMOverride(unmarked), data)
	return text, err
}
