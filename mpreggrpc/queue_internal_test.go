package mpreggrpc

import (
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"
)

func TestSingleMessageTakesNoPooledBatch(t *testing.T) {
	grown := &batch{data: make([]byte, 0, maxQueuedBytes)}
	grown.release()
	var q queue
	q.init(true)
	if ok, err := q.pushMessage(wrapperspb.String("only")); !ok || err != nil {
		t.Fatalf("push: got ok = %t and error %v, want success", ok, err)
	}
	if q.waiting == grown {
		t.Error("got the pooled batch, which the queue would never return; want a new one")
	}
	v, _ := q.pop()
	var got wrapperspb.StringValue
	if err := decode(v, &got); err != nil || got.GetValue() != "only" {
		t.Errorf("pop: got %q and error %v, want %q", got.GetValue(), err, "only")
	}
}
