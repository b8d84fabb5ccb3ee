package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

func TestMaskedErrorsStayMasked(t *testing.T) {
	mask := mpreg.WithInterceptors(func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, call *mpreg.Invocation) (mpreg.Value, error) {
			v, err := next(ctx, call)
			if e, ok := errors.AsType[*mpreg.Error](err); ok {
				masked := *e
				masked.Message = "internal error"
				err = &masked
			}
			return v, err
		}
	})
	for name, fail := range map[string]func(context.Context) error{
		"at once": func(context.Context) error { return errors.New("key=hidden") },
		"with the timeout": func(ctx context.Context) error {
			<-ctx.Done()
			return fmt.Errorf("key=hidden: %w", ctx.Err())
		},
		"after the timeout": func(ctx context.Context) error {
			<-ctx.Done()
			return errors.New("key=hidden")
		},
	} {
		inBubble(t, name, func(t *testing.T) {
			c := mpregtest.NewCluster(t, 2, mpregtest.Latency(time.Millisecond), onAllNodes(mask))
			c.Node(1).Server().MustRegister("lookup", fail)
			c.WaitConverged()
			for _, n := range c.Nodes() {
				client := n.Client(mpreg.Timeout(time.Second))
				for range 20 {
					if _, err := client.Call(t.Context(), "lookup"); err == nil || strings.Contains(err.Error(), "hidden") {
						t.Fatalf("got %v, want a masked error", err)
					}
				}
				testkit.Pass(30 * time.Second)
				records, err := client.Call(t.Context(), "mpreg.requests", mpreg.Kwargs{"errors": true})
				testkit.Must(t, err)
				var decoded any
				testkit.Must(t, records.Decode(&decoded))
				if got := fmt.Sprint(decoded, n.Server().Status()); strings.Contains(got, "hidden") || !strings.Contains(got, "lookup") {
					t.Errorf("%s reports %s, want the errors of lookup without their text", n.Name(), got)
				}
			}
		})
	}
}
