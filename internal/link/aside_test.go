package link_test

import (
	"bytes"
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

// TestAside lets the reading goroutine work on tasks that end in every possible way, between
// others that answer at once. Each frame is handled, in order, whatever the task before it does.
func TestAside(t *testing.T) {
	const frames, asking = 12, "waits for an answer over the same link"
	for name, act := range map[string]func(l *link.Link, over <-chan struct{}, reply <-chan string){
		"brief": func(*link.Link, <-chan struct{}, <-chan string) {},
		"ends its goroutine": func(*link.Link, <-chan struct{}, <-chan string) {
			runtime.Goexit()
		},
		"blocks until the link has ended": func(_ *link.Link, over <-chan struct{}, _ <-chan string) { <-over },
		"blocks, and then ends its goroutine": func(_ *link.Link, over <-chan struct{}, _ <-chan string) {
			<-over
			runtime.Goexit()
		},
		asking: func(l *link.Link, _ <-chan struct{}, reply <-chan string) {
			if err := l.SendParts(context.Background(), [][]byte{[]byte("\x00\x00ask")}, nil); err != nil {
				t.Error(err)
			}
			if got := <-reply; got != "\x00\x00reply" {
				t.Errorf("the answer is %q", got)
			}
		},
	} {
		for _, memory := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s/memory=%t", name, memory), func(t *testing.T) {
				run := func(t *testing.T) { testAside(t, memory, name == asking, frames, act) }
				if memory {
					synctest.Test(t, run)
				} else {
					run(t)
				}
			})
		}
	}
}

func testAside(t *testing.T, memory, asks bool, frames int, act func(*link.Link, <-chan struct{}, <-chan string)) {
	server, peer := framedPeer(t, newHost(t, link.Config{Framed: framed}, memory))
	over, reply := make(chan struct{}), make(chan string, frames)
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
		server.Aside(task(func() {
			defer tasks.Done()
			if err := server.SendSoon(t.Context(), [][]byte{data}, nil); err != nil {
				t.Error(err)
			}
			if data[2]%3 == 1 { // the number of the frame
				act(server, over, reply)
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
	for _, message := range append([][]byte{packOf(want...)}, each(want)...) {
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
	close(over)
	tasks.Wait()
	if !slices.Equal(handled, want) {
		t.Errorf("the link handled %.40q, want %.40q", handled, want)
	}
	if !memory { // in real time a busy machine may hold up any task, and then the next one answers first
		slices.Sort(got)
		slices.Sort(want)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the answers are %.40q, want %.40q", got, want)
	}
}

// each makes a websocket message of each frame.
func each(frames []string) (messages [][]byte) {
	for _, f := range frames {
		messages = append(messages, packOf(f))
	}
	return messages
}

// TestAsideWithoutFrames has tasks block on a link that carries whole messages.
func TestAsideWithoutFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, client := newHost(t, link.Config{}, true).link(t, link.Config{})
		over := make(chan struct{})
		var tasks sync.WaitGroup
		serve(t, server, handler(func(kind link.Kind, data []byte) {
			want := string(data)
			tasks.Add(1)
			server.Aside(task(func() {
				defer tasks.Done()
				if err := server.SendThen(t.Context(), kind, data, nil); err != nil {
					t.Error(err)
				}
				<-over
				if got := string(data); got != want {
					t.Errorf("the message %.20q has become %.20q", want, got)
				}
			}))
		}))
		box := newInbox()
		serve(t, client, box)
		for i, size := range []int{1, 100, 100_000, 100_000, 5} {
			message := strings.Repeat(string(rune('a'+i)), size)
			if err := client.SendThen(t.Context(), link.Text, []byte(message), nil); err != nil {
				t.Fatal(err)
			}
			if got := box.next(t).Data; got != message {
				t.Errorf("answer %d is %.20q", i, got)
			}
		}
		close(over)
		tasks.Wait()
	})
}

// TestAsideAfterTheEnd checks that a link works on a task though the link ended before the
// task began: the task may be a call that is counted.
func TestAsideAfterTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, peer := framedPeer(t, newHost(t, link.Config{Framed: framed}, true))
		worked := 0
		ended := serve(t, server, handler(func(link.Kind, []byte) {
			server.Abort(nil)
			server.Aside(task(func() { worked++ }))
		}))
		if err := peer.WriteMessage(websocket.BinaryMessage, packOf("abc")); err != nil {
			t.Fatal(err)
		}
		<-ended
		if worked != 1 {
			t.Errorf("the link worked on the task %d times", worked)
		}
	})
}

// TestAnswersTogether checks that the answers to requests that came in one message go out in
// one message.
func TestAnswersTogether(t *testing.T) {
	synctest.Test(t, testAnswersTogether) // in real time a task may take so long that the reader goes on without it
}

func testAnswersTogether(t *testing.T) {
	server, peer := framedPeer(t, newHost(t, link.Config{Framed: framed}, true))
	serve(t, server, handler(func(_ link.Kind, data []byte) {
		server.Aside(task(func() {
			if err := server.SendSoon(t.Context(), [][]byte{data[:1], data[1:]}, nil); err != nil {
				t.Error(err)
			}
		}))
	}))
	want := []string{frameOf(1, 100), frameOf(2, 100), frameOf(3, 100)}
	for range 3 {
		if err := peer.WriteMessage(websocket.BinaryMessage, packOf(want...)); err != nil {
			t.Fatal(err)
		}
		if got := readFrames(t, peer); !slices.Equal(got, want) {
			t.Errorf("the first answers are %.20q, want %.20q", got, want)
		}
	}
}

// TestMessagesTogether: the answers to messages that were read together are queued for the reader,
// which writes them in order, also if one is so large that the reader must not wait for it.
func TestMessagesTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, client := newHost(t, link.Config{}, true).link(t, link.Config{})
		queued := 0
		serve(t, server, handler(func(kind link.Kind, data []byte) {
			server.Aside(task(func() {
				if err := server.SendMessageSoon(t.Context(), kind, data, func() { queued++ }); err != nil {
					t.Error(err)
				}
			}))
		}))
		box := newInbox()
		serve(t, client, box)
		sizes := []int{1, 100, 2 * link.LargeMessage, 70, 5}
		for i, size := range sizes {
			if err := client.SendThen(t.Context(), link.Text, bytes.Repeat([]byte{byte('a' + i)}, size), nil); err != nil {
				t.Fatal(err)
			}
		}
		for i, size := range sizes {
			if got, want := box.next(t).Data, strings.Repeat(string(rune('a'+i)), size); got != want {
				t.Errorf("answer %d is %.20q, want %.20q", i, got, want)
			}
		}
		if queued != len(sizes) {
			t.Errorf("%d answers had their room, want %d", queued, len(sizes))
		}
	})
}

// TestNeighboursWaitBriefly checks how long a call waits behind a task that blocks: two ticks at
// most, whenever the last tick was.
func TestNeighboursWaitBriefly(t *testing.T) {
	for since := time.Duration(0); since < 3*time.Millisecond; since += 100 * time.Microsecond {
		synctest.Test(t, func(t *testing.T) {
			server, peer := framedPeer(t, newHost(t, link.Config{Framed: framed}, true))
			over, answered := make(chan struct{}), make(chan time.Time)
			var tasks sync.WaitGroup
			serve(t, server, handler(func(_ link.Kind, data []byte) {
				tasks.Add(1)
				server.Aside(task(func() {
					defer tasks.Done()
					if data[2] == 1 {
						<-over
					} else {
						answered <- time.Now()
					}
				}))
			}))
			brief, blocks := frameOf(0, 3), frameOf(1, 3)
			for _, message := range [][]byte{packOf(brief), packOf(blocks, brief)} {
				start := time.Now()
				if err := peer.WriteMessage(websocket.BinaryMessage, message); err != nil {
					t.Fatal(err)
				}
				if took := (<-answered).Sub(start); took > 2*time.Millisecond {
					t.Errorf("%v after the last call: the neighbour waited %v", since, took)
				}
				<-time.After(since)
			}
			close(over)
			tasks.Wait()
		})
	}
}
