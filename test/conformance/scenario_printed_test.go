package conformance_test

import (
	"context"

	"github.com/mpreg/mpreg/internal/testkit"
)

func printedContext(c *cell) {
	type key struct{}
	p := c.newProbe()
	for _, r := range []request{call("block", p.key), call("nested", "block", p.key)} {
		r.headers = map[string]string{"api-key": testkit.Secret}
		_, running := c.startRunning(r, p)
		c.wantHeaders(running.host.info(running.ctx).Headers, r.headers)
		if sdk, ok := running.ctx.(*sdkContext); ok {
			c.wantJSON(sdk.printed != "", true)
			testkit.NoSecret(c, "the context", map[string]string{"the SDK": sdk.printed})
			continue
		}
		testkit.NoSecret(c, "the context", testkit.Marshaled(running.ctx))
		testkit.NoSecret(c, "a derived context", testkit.Marshaled(context.WithValue(running.ctx, key{}, 1)))
	}
}
