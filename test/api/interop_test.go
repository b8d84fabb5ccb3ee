package mpreg_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"iter"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// These tests check the behaviors of gRPC's 14 basic interoperability cases, under their names. The one
// exception is half of custom_metadata: a response has no metadata.

// A blobRequest carries data and asks for some in return.
type blobRequest struct {
	Data      []byte `json:"data"`
	ReplySize int    `json:"reply_size"`
	Failure   string `json:"failure"` // the message of an error to return instead
}

const interopCode mpreg.Code = 2014

// The sizes lie on both sides of the first window and of the size at which frames are chunked.
var interopSizes = []int{20_000, 5, 70_000, 1_500}

func blob(size int) []byte { return bytes.Repeat([]byte{byte(size)}, size) }

func replyBlob(r blobRequest) ([]byte, error) {
	switch {
	case r.Failure != "":
		return nil, mpreg.Errorf(interopCode, "%s", r.Failure)
	case !bytes.Equal(r.Data, blob(len(r.Data))):
		return nil, errors.New("corrupt data")
	}
	return blob(r.ReplySize), nil
}

// replyBlobs returns a function that replies to each request, and reports how its input ended.
func replyBlobs(ended chan<- error) any {
	return func(in iter.Seq2[blobRequest, error]) iter.Seq2[[]byte, error] {
		return func(yield func([]byte, error) bool) {
			for r, err := range in {
				if err != nil {
					ended <- err
					return
				}
				if !yield(replyBlob(r)) {
					return
				}
			}
			ended <- nil
		}
	}
}

// sendFrom returns a stream of the requests that are sent on a channel, until that is closed.
func sendFrom(requests <-chan blobRequest) iter.Seq[blobRequest] {
	return func(yield func(blobRequest) bool) {
		for r := range requests {
			if !yield(r) {
				return
			}
		}
	}
}

// streamBlobs calls "f" and returns all replies.
func streamBlobs(ctx context.Context, c *mpreg.Client, arg any) (replies [][]byte, err error) {
	for reply, err := range mpreg.Stream[[]byte](ctx, c, "f", arg) {
		if err != nil {
			return replies, err
		}
		replies = append(replies, reply)
	}
	return replies, nil
}

type interopCase func(t *testing.T, register func(name string, fn any), c *mpreg.Client)

func TestInterop(t *testing.T) {
	for name, test := range map[string]interopCase{
		"empty_unary":                 interopEmptyCall,
		"large_unary":                 interopLargeCall,
		"client_streaming":            interopInputStream,
		"server_streaming":            interopOutputStream,
		"ping_pong":                   interopPingPong,
		"empty_stream":                interopEmptyStream,
		"cancel_after_begin":          interopCancelAtStart,
		"cancel_after_first_response": interopCancelAfterReply,
		"timeout_on_sleeping_server":  interopTimeout,
		"status_code_and_message":     interopFailure("out of stock"),
		"special_status_message":      interopFailure("\r\n\t 100% <é> \"日本\" \U0001F680\n"),
		"unimplemented_method":        interopUnknown("f.Missing"),
		"unimplemented_service":       interopUnknown("missing.f"),
		"custom_metadata":             interopHeaders,
	} {
		for entry, path := range []string{"direct", "relayed"} {
			t.Run(name+"/"+path, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					cluster := mpregtest.NewCluster(t, 1+entry)
					test(t, func(name string, fn any) {
						testkit.Must(t, cluster.Node(0).Server().Register(name, fn))
						cluster.WaitConverged()
					}, cluster.Node(entry).Client())
				})
			})
		}
	}
}

func interopEmptyCall(t *testing.T, register func(string, any), c *mpreg.Client) {
	register("f", func(struct{}) struct{} { return struct{}{} })
	if got, err := mpreg.Call[*struct{}](t.Context(), c, "f", struct{}{}); got == nil || err != nil {
		t.Errorf("got %v, %v", got, err)
	}
}

func interopLargeCall(t *testing.T, register func(string, any), c *mpreg.Client) {
	register("f", replyBlob)
	got, err := mpreg.Call[[]byte](t.Context(), c, "f", blobRequest{Data: blob(280_001), ReplySize: 320_002})
	if err != nil || !bytes.Equal(got, blob(320_002)) {
		t.Errorf("got %d bytes, %v", len(got), err)
	}
}

func interopInputStream(t *testing.T, register func(string, any), c *mpreg.Client) {
	register("f", func(in iter.Seq2[blobRequest, error]) (sizes []int, err error) {
		for r, err := range in {
			if err != nil {
				return nil, err
			}
			sizes = append(sizes, len(r.Data))
		}
		return sizes, nil
	})
	var requests []blobRequest
	for _, size := range interopSizes {
		requests = append(requests, blobRequest{Data: blob(size)})
	}
	if got, err := mpreg.Call[[]int](t.Context(), c, "f", slices.Values(requests)); err != nil || !slices.Equal(got, interopSizes) {
		t.Errorf("got %v, %v; want %v", got, err, interopSizes)
	}
}

func wantInteropBlobs(t *testing.T, got [][]byte, err error) {
	t.Helper()
	if err != nil || !slices.EqualFunc(got, interopSizes, func(data []byte, size int) bool { return bytes.Equal(data, blob(size)) }) {
		t.Errorf("got %d replies %.4x, %v", len(got), got, err)
	}
}

func interopOutputStream(t *testing.T, register func(string, any), c *mpreg.Client) {
	register("f", func(sizes []int) iter.Seq2[[]byte, error] {
		return func(yield func([]byte, error) bool) {
			slices.Values(sizes)(func(size int) bool { return yield(blob(size), nil) })
		}
	})
	got, err := streamBlobs(t.Context(), c, interopSizes)
	wantInteropBlobs(t, got, err)
}

func interopPingPong(t *testing.T, register func(string, any), c *mpreg.Client) {
	ended, requests := make(chan error, 1), make(chan blobRequest, 1)
	register("f", replyBlobs(ended))
	var got [][]byte
	next := func() {
		if n := len(got); n < len(interopSizes) {
			requests <- blobRequest{Data: blob(interopSizes[len(interopSizes)-1-n]), ReplySize: interopSizes[n]}
		} else {
			close(requests)
		}
	}
	next()
	for reply, err := range mpreg.Stream[[]byte](t.Context(), c, "f", sendFrom(requests)) {
		testkit.Must(t, err)
		got = append(got, reply)
		next()
	}
	wantInteropBlobs(t, got, <-ended)
}

func interopEmptyStream(t *testing.T, register func(string, any), c *mpreg.Client) {
	ended := make(chan error, 1)
	register("f", replyBlobs(ended))
	got, err := streamBlobs(t.Context(), c, slices.Values([]blobRequest{}))
	if err = errors.Join(err, <-ended); len(got) > 0 || err != nil {
		t.Errorf("got %d replies, %v", len(got), err)
	}
}

// wantInterrupted checks that both the caller and the function saw an interruption.
func wantInterrupted(t *testing.T, got, want error, ended <-chan error) {
	t.Helper()
	if seen := <-ended; !errors.Is(got, want) || !errors.Is(seen, want) && !errors.Is(seen, context.Canceled) {
		t.Errorf("the caller got %v and the function %v, want %v", got, seen, want)
	}
}

func interopCancelAtStart(t *testing.T, register func(string, any), c *mpreg.Client) {
	ended, requests := make(chan error, 1), make(chan blobRequest)
	defer close(requests)
	register("f", replyBlobs(ended))
	ctx, cancel := context.WithCancel(t.Context())
	testkit.Must(t, c.Ready(ctx))
	call := testkit.Later(func() (mpreg.Value, error) { return c.Call(ctx, "f", sendFrom(requests)) })
	synctest.Wait()
	cancel()
	wantInterrupted(t, (<-call).Err, context.Canceled, ended)
}

func interopCancelAfterReply(t *testing.T, register func(string, any), c *mpreg.Client) {
	ended, requests := make(chan error, 1), make(chan blobRequest, 1)
	defer close(requests)
	register("f", replyBlobs(ended))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	requests <- blobRequest{ReplySize: 9}
	var errs []error
	for _, err := range c.Stream(ctx, "f", sendFrom(requests)) {
		errs = append(errs, err)
		synctest.Wait() // for the function to read again
		cancel()
	}
	if len(errs) != 2 || errs[0] != nil {
		t.Fatalf("got %v, want a reply and an error", errs)
	}
	wantInterrupted(t, errs[1], context.Canceled, ended)
}

func interopTimeout(t *testing.T, register func(string, any), c *mpreg.Client) {
	ended, requests := make(chan error, 1), make(chan blobRequest, 1)
	defer close(requests)
	register("f", replyBlobs(ended))
	requests <- blobRequest{Data: blob(20_000)}
	_, err := streamBlobs(t.Context(), c.With(mpreg.Timeout(time.Second)), sendFrom(requests))
	wantInterrupted(t, err, context.DeadlineExceeded, ended)
}

func interopFailure(message string) interopCase {
	return func(t *testing.T, register func(string, any), c *mpreg.Client) {
		register("f", replyBlobs(nil))
		register("unary", replyBlob)
		request := blobRequest{Failure: message}
		_, single := c.Call(t.Context(), "unary", request)
		_, streamed := streamBlobs(t.Context(), c, slices.Values([]blobRequest{request}))
		for _, err := range []error{single, streamed} {
			if e := nodetest.AsError(t, err); e.Code != interopCode || e.Message != message {
				t.Errorf("got %v with the message %q", e.Code, e.Message)
			}
		}
	}
}

func interopUnknown(name string) interopCase {
	return func(t *testing.T, register func(string, any), c *mpreg.Client) {
		register("f", replyBlob)
		_, err := c.Call(t.Context(), name, blobRequest{})
		testkit.WantError(t, "upload", err, mpreg.Unavailable, mpreg.ExecutedNo)
	}
}

// interopHeaders sends a text and a binary header, which needs an encoding because headers are text.
func interopHeaders(t *testing.T, register func(string, any), c *mpreg.Client) {
	want := []string{"acme", base64.StdEncoding.EncodeToString([]byte{0, 0xfe, 0xff})}
	c = c.With(mpreg.Header("tenant", want[0]), mpreg.Header("session-bin", want[1]))
	read := func(ctx context.Context) []string {
		headers := mpreg.InfoFromContext(ctx).Headers
		return []string{headers["tenant"], headers["session-bin"]}
	}
	register("unary", read)
	register("f", func(ctx context.Context, in iter.Seq2[int, error]) iter.Seq2[[]string, error] {
		return func(yield func([]string, error) bool) {
			in(func(_ int, err error) bool { return yield(read(ctx), err) })
		}
	})
	single, err := mpreg.Call[[]string](t.Context(), c, "unary")
	testkit.Must(t, err)
	got := [][]string{single}
	for item, err := range mpreg.Stream[[]string](t.Context(), c, "f", count(1)) {
		testkit.Must(t, err)
		got = append(got, item)
	}
	if !slices.EqualFunc(got, [][]string{want, want}, slices.Equal) {
		t.Errorf("the functions saw %q, want %q", got, want)
	}
}
