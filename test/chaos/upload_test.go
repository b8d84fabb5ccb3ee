package chaos_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/mpreg/mpreg"
)

// An upload is a call with an input stream.
type upload struct {
	uploadPlan

	mu        sync.Mutex
	producers int // times that the iterator was started
	producing bool
	complete  bool // the iterator has yielded every item, without failing
	runs      int  // of the functions that consume the items
	readers   int  // runs that got an item
	cleanEnds int
	problems  []string
	result    int
	err       error
	took      time.Duration
}

// An uploadPlan is what the seed fixes of an upload.
type uploadPlan struct {
	id, client int
	function   string
	at         time.Duration
	items      int
	failAt     int           // the producer fails before this item, if there is one
	large      int           // this item, if there is one, is sent in chunks
	pace       time.Duration // between two items of the producer
	delay      time.Duration // before the function reads
	timeout    time.Duration
	cancel     time.Duration // 0 is never
}

func newUpload(r *rand.Rand, id int, s *scenario) *upload {
	upTo := func(d time.Duration) time.Duration { return 1 + time.Duration(r.Int64N(int64(d))) }
	p := uploadPlan{
		id: id, client: r.IntN(len(s.clients)), function: []string{"store", "store", "acknowledge", "forward"}[r.IntN(4)],
		at: upTo(s.lasts), items: r.IntN(40), failAt: r.IntN(200), large: r.IntN(100), timeout: upTo(15 * time.Second),
	}
	if r.IntN(4) > 0 {
		p.pace = upTo(200 * time.Millisecond)
	}
	if r.IntN(2) == 0 {
		p.delay = upTo(3 * time.Second)
	}
	if r.IntN(8) == 0 {
		p.cancel = upTo(3 * time.Second)
	}
	return &upload{uploadPlan: p}
}

func (u *upload) String() string {
	return fmt.Sprintf("upload %+v ended after %v with %v", u.uploadPlan, u.took, u.err)
}

// update runs f under the lock.
func (u *upload) update(f func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	f()
}

// item returns item n, which differs from every other item of any upload.
func (u *upload) item(n int) []byte {
	size := 1 << 10
	if n == u.large {
		size = 80 << 10
	}
	return bytes.Repeat(fmt.Appendf(nil, "%4d/%3d", u.id, n), size/8)
}

var errUpload = errors.New("the producer was told to fail")

// produce returns the input. Like many iterators, it stops without an error when ctx is done.
func (u *upload) produce(ctx context.Context) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		u.update(func() { u.producers, u.producing = u.producers+1, true })
		defer u.update(func() { u.producing = false })
		for n := range u.items {
			if (work{Takes: u.pace}).pause(ctx, 1) != nil {
				return
			}
			if n == u.failAt {
				yield(nil, errUpload)
				return
			}
			if !yield(u.item(n), nil) {
				return
			}
		}
		u.update(func() { u.complete = true })
	}
}

// do makes the call, with every option that could repeat it.
func (u *upload) do(ctx context.Context, client *mpreg.Client) {
	client = client.With(mpreg.Idempotent(), mpreg.Hedge(time.Millisecond), mpreg.Timeout(u.timeout))
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if u.cancel > 0 {
		defer time.AfterFunc(u.cancel, cancel).Stop()
	}
	start := time.Now()
	result, err := u.call(ctx, client)
	u.update(func() { u.result, u.err, u.took = result, err, time.Since(start) })
}

// call returns the number of items that the function has confirmed.
func (u *upload) call(ctx context.Context, client *mpreg.Client) (n int, err error) {
	if u.function != "acknowledge" {
		return mpreg.Call[int](ctx, client, u.function, u.id, u.produce(ctx))
	}
	for position, err := range mpreg.Stream[int](ctx, client, u.function, u.id, u.produce(ctx)) {
		if err != nil {
			return n, err
		}
		if position != n {
			return n, fmt.Errorf("reply %d is %d", n, position)
		}
		n++
	}
	return n, nil
}

// A receiver implements the functions that take uploads.
type receiver struct {
	uploads []*upload
	ledger  *ledger
}

func (r receiver) register(s *mpreg.Server) error {
	return errors.Join(
		s.Register("store", mpreg.Func(r.store, mpreg.Idempotent())),
		s.Register("acknowledge", mpreg.Func(r.acknowledge, mpreg.Idempotent())),
		s.Register("forward", mpreg.Func(r.forward, mpreg.Idempotent())),
	)
}

// store counts the items. It ignores a failure of its input, which must fail the call all the same.
func (r receiver) store(ctx context.Context, id int, in iter.Seq2[[]byte, error]) (n int, _ error) {
	for _, err := range r.acknowledge(ctx, id, in) {
		if err == nil {
			n++
		}
	}
	return n, nil
}

// forward passes its input on to a nested call.
func (r receiver) forward(ctx context.Context, id int, in iter.Seq2[[]byte, error]) (int, error) {
	return mpreg.Call[int](ctx, mpreg.FromContext(ctx), "store", id, in)
}

// acknowledge checks each item and yields its position.
func (r receiver) acknowledge(ctx context.Context, id int, in iter.Seq2[[]byte, error]) iter.Seq2[int, error] {
	u := r.uploads[id]
	return func(yield func(int, error) bool) {
		defer r.ledger.begin("upload "+strconv.Itoa(id), mpreg.InfoFromContext(ctx).Node)()
		u.update(func() { u.runs++ })
		_ = work{Takes: u.delay}.pause(ctx, 1) // a canceled run tries to read too
		n := 0
		for item, err := range in {
			if err != nil {
				yield(0, err)
				return
			}
			u.received(n, item)
			if !yield(n, nil) {
				return
			}
			n++
		}
		u.ended(n)
	}
}

func (u *upload) received(n int, item []byte) {
	u.update(func() {
		if n == 0 {
			u.readers++
		}
		if !bytes.Equal(item, u.item(n)) {
			u.problems = append(u.problems, fmt.Sprintf("item %d is %.8q, of %d bytes", n, item, len(item)))
		}
	})
}

func (u *upload) ended(n int) {
	u.update(func() {
		if u.cleanEnds++; n != u.items || !u.complete {
			u.problems = append(u.problems, fmt.Sprintf("a function saw a clean end after %d items", n))
		}
	})
}
