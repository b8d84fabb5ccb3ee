package httpapi

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/mpreg/mpreg/internal/logging"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// errContentEncoding is the cause of a rejection with status 415.
var errContentEncoding = errors.New("unsupported Content-Encoding")

// isGzip reports whether a body is compressed with gzip. It fails for any other content coding, which a
// function would take for plain data.
func isGzip(h http.Header) (gzipped bool, rejection *rpcerr.Error) {
	codings := strings.Join(h.Values("Content-Encoding"), ", ")
	for coding := range strings.SplitSeq(codings, ",") {
		switch coding = strings.ToLower(strings.TrimSpace(coding)); {
		case coding == "" || coding == "identity":
		case !gzipped && (coding == "gzip" || coding == "x-gzip"):
			gzipped = true
		default:
			return false, invalidRequest("%w %q: compress the body once with gzip, or omit the header to pass it on unchanged",
				errContentEncoding, logging.Truncate(codings))
		}
	}
	return gzipped, nil
}

// gzipReaderBytes is about the memory of a gzipReader: its window, its tables and its buffer.
const gzipReaderBytes = 48 << 10

// A gzipReader decompresses a body, and returns io.EOF only after a complete member whose checksum is
// correct. Unlike a [gzip.Reader], it does not hold back the end of a member until the next one arrives.
type gzipReader struct {
	source  *bufio.Reader
	member  gzip.Reader
	open    bool // member has data left
	started bool // a member has been opened
}

func newGzipReader(r io.Reader) *gzipReader { return &gzipReader{source: bufio.NewReader(r)} }

func (g *gzipReader) Read(p []byte) (n int, err error) {
	for n == 0 && err == nil && len(p) > 0 {
		if !g.open {
			if err = g.member.Reset(g.source); err == io.EOF && !g.started { //nolint:errorlint // a wrapped EOF is a failure
				return 0, io.ErrUnexpectedEOF
			} else if err != nil {
				return 0, err
			}
			g.member.Multistream(false)
			g.open, g.started = true, true
		}
		if n, err = g.member.Read(p); err == io.EOF { //nolint:errorlint // as above
			g.open, err = false, nil
		}
	}
	return n, err
}

// trimBOM removes the byte order mark with which some Windows programs begin UTF-8 text.
func trimBOM(text []byte) []byte { return bytes.TrimPrefix(text, []byte("\ufeff")) }
