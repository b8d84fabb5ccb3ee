package conformance_test

import (
	"context"
	"encoding/json"
	"testing"
)

// connectSDK makes a client in the path's testdata/caller script.
func connectSDK(t *testing.T, e endpoint) sendFunc {
	s := e.callerScript
	client := s.add(func(string, json.RawMessage) any { return e.renewToken() })
	s.do(t, "connect", e.connection(map[string]any{"client": client, "renew": e.renewToken != nil}))
	t.Cleanup(func() { s.do(t, "close", map[string]any{"client": client}) })

	return func(ctx context.Context, r request) response {
		// The script passes each item of a stream, and is told whether to read on.
		id := s.add(func(_ string, item json.RawMessage) any {
			r.onItem(item)
			return ctx.Err() == nil
		})
		_, plain := r.plainCall()
		wait := s.start("send", map[string]any{"client": client, "request": map[string]any{
			"id": id, "commands": r.commands, "plain": plain, "stream": r.onItem != nil,
			"timeout_ms": r.timeout.Milliseconds(), "headers": r.headers, "binary": r.binary, "idempotent": r.idempotent,
		}})
		defer context.AfterFunc(ctx, func() { s.start("cancel", map[string]any{"request": id}) })()
		var resp response
		if output := wait(); json.Unmarshal(output, &resp) != nil {
			return malformed(output)
		}
		return resp
	}
}
