package link_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/testkit"
)

// task is a Task that is a function.
type task func()

func (t task) Work() { t() }

// packOf makes one websocket message of frames.
func packOf(frames ...string) []byte {
	var message []byte
	for _, f := range frames {
		message = append(binary.AppendUvarint(message, uint64(len(f))), f...)
	}
	return message
}

// TestRunInline mixes fast tasks with tasks that block or exit. Every frame is handled in
// order, whatever the previous task does.
func TestRunInline(t *testing.T) {
	const frames, asking = 12, "waits for a response over the same link"
	for name, act := range map[string]func(l *link.Link, release <-chan struct{}, reply <-chan string){
		"fast": func(*link.Link, <-chan struct{}, <-chan string) {},
		"ends its goroutine": func(*link.Link, <-chan struct{}, <-chan string) {
			runtime.Goexit()
		},
		"blocks until the link has ended": func(_ *link.Link, release <-chan struct{}, _ <-chan string) { <-release },
		"blocks, and then ends its goroutine": func(_ *link.Link, release <-chan struct{}, _ <-chan string) {
			<-release
			runtime.Goexit()
		},
		asking: func(l *link.Link, _ <-chan struct{}, reply <-chan string) {
			if err := l.SendParts(context.Background(), [][]byte{[]byte("\x00\x00ask")}, link.SendOptions{}, nil); err != nil {
				t.Error(err)
			}
			if got := <-reply; got != "\x00\x00reply" {
				t.Errorf("the response is %q", got)
			}
		},
	} {
		for _, memory := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s/memory=%t", name, memory), func(t *testing.T) {
				run := func(t *testing.T) { testRunInline(t, memory, name == asking, frames, act) }
				if memory {
					synctest.Test(t, run)
				} else {
					run(t)
				}
			})
		}
	}
}

func testRunInline(t *testing.T, memory, asks bool, frames int, act func(*link.Link, <-chan struct{}, <-chan string)) {
	server, peer := framedPeer(t, newHost(t, link.Config{Framed: framed}, memory))
	release, reply := make(chan struct{}), make(chan string, frames)
	var tasks sync.WaitGroup
	var handled []string
	ended := serve(t, server, handler(func(_ link.Kind, data []byte) {
		if data[0] == 0 {
			reply <- string(data)
			return
		}
		want := string(data)
		handled = append(handled, want)
		tasks.Add(1)
		server.RunInline(task(func() {
			server.Watch()
			defer tasks.Done()
			if err := server.SendParts(t.Context(), [][]byte{data}, link.SendOptions{Reader: server}, nil); err != nil {
				t.Error(err)
			}
			if data[2]%3 == 1 { // the number of the frame
				act(server, release, reply)
			}
			if got := string(data); got != want {
				t.Errorf("the frame %q has become %q", want, got)
			}
		}))
	}))
	var want, got []string
	for i := range frames {
		want = append(want, frameOf(i, 100+i))
	}
	// The first message has many frames, and each of the others has one.
	for _, message := range append([][]byte{packOf(want...)}, packEach(want)...) {
		if err := peer.WriteMessage(websocket.BinaryMessage, message); err != nil {
			t.Fatal(err)
		}
	}
	want = append(want, want...)
	unasked := 0
	if asks {
		unasked = len(want) / 3
	}
	for len(got) < len(want) || unasked > 0 {
		for _, f := range readFrames(t, peer) {
			if f == "\x00\x00ask" {
				unasked--
				if err := peer.WriteMessage(websocket.BinaryMessage, packOf("\x00\x00reply")); err != nil {
					t.Fatal(err)
				}
				continue
			}
			got = append(got, f)
		}
	}
	if asks {
		tasks.Wait() // for the last reply
	}
	_ = peer.Close()
	<-ended // though tasks may still wait
	close(release)
	tasks.Wait()
	if !slices.Equal(handled, want) {
		t.Errorf("the link handled %.40q, want %.40q", handled, want)
	}
	if !memory { // in real time any task may be slow, and be overtaken after a handoff
		slices.Sort(got)
		slices.Sort(want)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the responses are %.40q, want %.40q", got, want)
	}
}

// packEach makes one websocket message per frame.
func packEach(frames []string) (messages [][]byte) {
	for _, f := range frames {
		messages = append(messages, packOf(f))
	}
	return messages
}

// TestRunInlineWithoutFrames runs blocking tasks on an unframed link.
func TestRunInlineWithoutFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, client := newHost(t, link.Config{}, true).link(t, link.Config{})
		release := make(chan struct{})
		var tasks sync.WaitGroup
		serve(t, server, handler(func(kind link.Kind, data []byte) {
			want := string(data)
			tasks.Add(1)
			server.RunInline(task(func() {
				server.Watch()
				defer tasks.Done()
				if err := server.Send(t.Context(), kind, data, nil); err != nil {
					t.Error(err)
				}
				<-release
				if got := string(data); got != want {
					t.Errorf("the message %.20q has become %.20q", want, got)
				}
			}))
		}))
		box := newInbox()
		serve(t, client, box)
		for i, size := range []int{1, 100, 100_000, 100_000, 5} {
			message := strings.Repeat(string(rune('a'+i)), size)
			if err := client.Send(t.Context(), link.Text, []byte(message), nil); err != nil {
				t.Fatal(err)
			}
			if got := box.next(t).Data; got != message {
				t.Errorf("response %d is %.20q", i, got)
			}
		}
		close(release)
		tasks.Wait()
	})
}

// TestRunInlineAfterTheEnd checks that a task runs even if the link has ended: its owner
// may be counting it as a call in flight.
func TestRunInlineAfterTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, peer := framedPeer(t, newHost(t, link.Config{Framed: framed}, true))
		runs := 0
		ended := serve(t, server, handler(func(link.Kind, []byte) {
			server.Abort(nil)
			server.RunInline(task(func() { runs++ }))
		}))
		if err := peer.WriteMessage(websocket.BinaryMessage, packOf("abc")); err != nil {
			t.Fatal(err)
		}
		<-ended
		if runs != 1 {
			t.Errorf("the link ran the task %d times", runs)
		}
	})
}

// TestResponsesAreBatched checks that requests packed in one message get their responses in
// one message, or in a few of growing size if they are many.
func TestResponsesAreBatched(t *testing.T) {
	for _, batches := range [][]int{{3}, {20, 20, 40, 80, 5}} {
		synctest.Test(t, func(t *testing.T) { testResponseBatches(t, batches) }) // in real time a slow task could trigger a handoff
	}
}

func testResponseBatches(t *testing.T, batches []int) {
	server, peer := framedPeer(t, newHost(t, link.Config{Framed: framed}, true))
	serve(t, server, handler(func(_ link.Kind, data []byte) {
		server.RunInline(task(func() {
			server.Watch()
			testkit.Pass(time.Nanosecond) // a pipe is written by a goroutine, which must not fall behind
			if err := server.SendParts(t.Context(), [][]byte{data[:1], data[1:]}, link.SendOptions{Reader: server}, nil); err != nil {
				t.Error(err)
			}
		}))
	}))
	want := make([][]string, len(batches))
	for i, n := range batches {
		for id := range n {
			want[i] = append(want[i], frameOf(id+1, 10))
		}
	}
	for range 3 {
		synctest.Wait() // a flusher left from the last round would write the first response alone
		if err := peer.WriteMessage(websocket.BinaryMessage, packOf(slices.Concat(want...)...)); err != nil {
			t.Fatal(err)
		}
		for i, batch := range want {
			if got := readFrames(t, peer); !slices.Equal(got, batch) {
				t.Fatalf("message %d has %d responses, want %d in order", i, len(got), len(batch))
			}
		}
	}
}

// TestInlineResponsesKeepOrder checks that inline tasks respond to every message, and that small
// responses keep their order. A large one hands off the read loop, so later ones may
// overtake it.
func TestInlineResponsesKeepOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, client := newHost(t, link.Config{}, true).link(t, link.Config{})
		queued := 0
		serve(t, server, handler(func(kind link.Kind, data []byte) {
			server.RunInline(task(func() {
				server.Watch()
				if err := server.SendParts(t.Context(), [][]byte{data}, link.SendOptions{Kind: kind, Reader: server}, func() { queued++ }); err != nil {
					t.Error(err)
				}
			}))
		}))
		box := newInbox()
		serve(t, client, box)
		sizes := []int{1, 100, 2 * link.LargeMessage, 70, 5}
		var want, got []string
		for i, size := range sizes {
			want = append(want, strings.Repeat(string(rune('a'+i)), size))
			if err := client.Send(t.Context(), link.Text, []byte(want[i]), nil); err != nil {
				t.Fatal(err)
			}
		}
		for range sizes {
			got = append(got, box.next(t).Data)
		}
		synctest.Wait() // the large response can arrive before its task has returned
		const large = 2 // index in sizes
		at := slices.Index(got, want[large])
		if at < large {
			t.Fatalf("the large response is missing or early: %.20q", got)
		}
		got, want = slices.Delete(got, at, at+1), slices.Delete(want, large, large+1)
		if !slices.Equal(got, want) {
			t.Errorf("the small responses are %.20q, want %.20q", got, want)
		}
		if queued != len(sizes) {
			t.Errorf("%d responses were queued, want %d", queued, len(sizes))
		}
	})
}

// TestBlockedTaskDelayIsBounded checks that a blocked task delays the next one by at most two
// watchdog intervals, whatever the watchdog's phase.
func TestBlockedTaskDelayIsBounded(t *testing.T) {
	for since := time.Duration(0); since < 3*time.Millisecond; since += 100 * time.Microsecond {
		synctest.Test(t, func(t *testing.T) {
			server, peer := framedPeer(t, newHost(t, link.Config{Framed: framed}, true))
			release, responded := make(chan struct{}), make(chan time.Time)
			var tasks sync.WaitGroup
			serve(t, server, handler(func(_ link.Kind, data []byte) {
				tasks.Add(1)
				server.RunInline(task(func() {
					server.Watch()
					defer tasks.Done()
					if data[2] == 1 {
						<-release
					} else {
						responded <- time.Now()
					}
				}))
			}))
			fast, blocks := frameOf(0, 3), frameOf(1, 3)
			for _, message := range [][]byte{packOf(fast), packOf(blocks, fast)} {
				start := time.Now()
				if err := peer.WriteMessage(websocket.BinaryMessage, message); err != nil {
					t.Fatal(err)
				}
				if took := (<-responded).Sub(start); took > 2*time.Millisecond {
					t.Errorf("%v after the last call: the neighbour waited %v", since, took)
				}
				testkit.Pass(since)
			}
			close(release)
			tasks.Wait()
		})
	}
}
