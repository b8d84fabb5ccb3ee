package httpapi

import (
	"bytes"
	"cmp"
	"compress/flate"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"net/http"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/plan"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// readBody reads and decompresses the body, within the limits of size and memory. If prefix is not nil, its
// result for the size of the body precedes the body.
func (c *httpCall) readBody(prefix func(size int) []byte) ([]byte, *rpcerr.Error) {
	limit := c.handler.node.Config.MaxMessageBytes
	upload := c.handler.admission.NewUpload(c.origin.Quota)
	defer upload.Release()
	var body bulk.Buffer
	defer body.Release()
	progress := c.newProgressReader()
	reader := http.MaxBytesReader(c.w, progress, limit)
	err := c.decodeBody(&body, reader, upload)
	if err != nil {
		body.Release()
		upload.Release()
		// Many clients read no response until they have sent the whole body.
		if _, readErr := io.Copy(io.Discard, reader); readErr != nil {
			err = readErr
		}
	}
	if !progress.complete() && c.r.ProtoMajor == 1 {
		c.w.Header().Set("Connection", "close") // or the server would wait for the rest before it responds
	}
	switch e := err.(type) { //nolint:errorlint // Fill does not wrap errors
	case nil:
	case *rpcerr.Error:
		return nil, e
	default:
		gzipped, _ := isGzip(c.r.Header)
		return nil, readError(err, gzipped, rpcerr.ExecutedNo)
	}
	if prefix == nil {
		return body.Join(nil), nil
	}
	return body.Join(prefix(body.Len())), nil
}

// decodeBody fills body with the content of r, which it decompresses if necessary.
func (c *httpCall) decodeBody(body *bulk.Buffer, r io.Reader, upload *admission.Upload) error {
	gzipped, e := isGzip(c.r.Header)
	if e != nil {
		return e
	}
	if gzipped {
		if err := upload.Grow(gzipReaderBytes); err != nil {
			return err
		}
		r = http.MaxBytesReader(c.w, io.NopCloser(newGzipReader(r)), c.handler.node.Config.MaxMessageBytes)
	}
	return body.Fill(r, upload.Grow)
}

// readError returns the error for a failed read of the body.
func readError(err error, gzipped bool, executed rpcerr.Executed) *rpcerr.Error {
	if e, ok := errors.AsType[*http.MaxBytesError](err); ok { // the node's limit, or that of a middleware
		return rpcerr.LimitError("message_bytes", e.Limit, executed, "request body exceeds the limit of %d bytes", e.Limit)
	}
	problem, hint := "incomplete", ""
	_, corrupt := errors.AsType[flate.CorruptInputError](err)
	switch {
	case corrupt || errors.Is(err, gzip.ErrHeader) || errors.Is(err, gzip.ErrChecksum):
		problem = "corrupt"
	case gzipped && errors.Is(err, io.ErrUnexpectedEOF):
		hint = "; with Content-Encoding: gzip, the body must be complete gzip data and nothing else"
	}
	return rpcerr.New(rpcerr.InvalidRequest, executed, "%s request body: %v%s", problem, err, hint)
}

// readRequest decodes the body of POST /run.
func (c *httpCall) readRequest() (*wire.Request, *rpcerr.Error) {
	body, e := c.readBody(nil)
	if e != nil {
		return nil, e
	}
	request, err := wire.ParseRequest(trimBOM(body))
	if err != nil {
		return nil, rpcerr.From(err).WithExecuted(rpcerr.ExecutedNo)
	}
	if e := plan.CheckSpelling(request); e != nil {
		return nil, e
	}
	request.Size, request.Stream, request.Events = len(body), false, false
	return request, nil
}

// readCall returns the request that calls function. It reads the body, unless that is an input stream.
func (c *httpCall) readCall(function string) (*wire.Request, *rpcerr.Error) {
	mediaType := mediaTypeOf(c.r.Header)
	if c.bodyIsStream(function, mediaType) {
		return c.inputCall(function, mediaType)
	}
	var prefix func(int) []byte
	if mediaType == typeBytes {
		prefix = wire.ByteStringHead // encodes the body without another copy
	}
	body, e := c.readBody(prefix)
	if e != nil {
		return nil, e
	}
	if mediaType != typeBytes && mediaType != typeCBOR {
		body = trimBOM(body)
	}
	command := wire.Command{Name: function, Function: function}
	var err error
	switch {
	case mediaType == typeBytes:
		command.Args = []codec.Value{codec.Raw(codec.CBOR{}, body)}
	case mediaType == typeCBOR && len(body) > 0:
		err = command.SetArguments(codec.Raw(codec.CBOR{}, body))
	case len(bytes.TrimSpace(body)) > 0: // JSON regardless of the header: curl defaults to a form type
		err = command.SetArguments(codec.Raw(codec.JSON{}, body))
	}
	if err != nil {
		return nil, withStreamHint(invalidArguments(err), body)
	}
	return &wire.Request{Commands: []wire.Command{command}, Stream: c.accept.streams(), Size: len(body)}, nil
}

// mediaTypeOf returns the media type of a body, without parameters, or "" if it is missing or malformed.
func mediaTypeOf(h http.Header) string {
	switch text := h.Get("Content-Type"); text {
	case "", typeJSON, typeCBOR, typeBytes: // parsing allocates
		return text
	default:
		mediaType, _, _ := mime.ParseMediaType(text)
		return mediaType
	}
}

// invalidArguments converts an error of SetArguments into a rejection.
func invalidArguments(err error) *rpcerr.Error {
	if errors.Is(err, rpcerr.ResourceExhausted) {
		return rpcerr.From(err).WithExecuted(rpcerr.ExecutedNo)
	}
	if errors.Is(err, codec.ErrDepth) {
		return rpcerr.LimitError("depth", codec.MaxDepth, rpcerr.ExecutedNo,
			"arguments are nested deeper than %d levels", codec.MaxDepth)
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedNo,
			"malformed JSON at byte %d: %w; the body must hold the arguments as JSON, such as [1, 2] or \"text\" or {\"rate\": 0.5}", syntax.Offset, syntax)
	}
	return rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedNo,
		"invalid request body: %w", cmp.Or(errors.Unwrap(err), err))
}
