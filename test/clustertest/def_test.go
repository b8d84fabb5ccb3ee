package clustertest_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

func TestCallAllAndCheckWaitForRoute(t *testing.T) {
	const warm mpreg.Def[func(context.Context) error] = "warm"
	callAll := func(ctx context.Context, c *mpreg.Client) error {
		for _, err := range c.CallAll(ctx, "warm") {
			return err
		}
		return errors.New("no reply")
	}
	for name, use := range map[string]func(context.Context, *mpreg.Client) error{"CallAll": callAll, "Check": warm.Check} {
		synctest.Test(t, func(t *testing.T) {
			c := mpregtest.NewCluster(t, 2)
			time.AfterFunc(8*time.Second, func() { c.Node(1).Server().MustRegister("warm", func() {}) })
			client := c.Node(0).Client(mpreg.WaitForRoute())
			if err := use(t.Context(), client); !errors.Is(err, mpreg.Unavailable) {
				t.Errorf("%s without a deadline: got %v, want unavailable", name, err)
			}
			if err := use(t.Context(), client.With(mpreg.Timeout(time.Second))); !errors.Is(err, mpreg.DeadlineExceeded) {
				t.Errorf("%s with a short timeout: got %v, want deadline_exceeded", name, err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			testkit.Must(t, use(ctx, client))
		})
	}
}
