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
		input := newScriptInput(t.Context(), r.input)
		id := s.add(func(op string, item json.RawMessage) any {
			switch op {
			case "next":
				return input.next()
			case "closed":
				input.close()
				return nil
			default: // an item of the result; the script is told whether to read on
				r.onItem(item)
				return ctx.Err() == nil
			}
		})
		_, plain := r.plainCall()
		wait := s.start("send", map[string]any{"client": client, "request": map[string]any{
			"id": id, "commands": r.commands, "plain": plain, "stream": r.onItem != nil, "input": r.input != nil,
			"timeout_ms": r.timeout.Milliseconds(), "headers": r.headers, "binary": r.binary, "idempotent": r.idempotent,
			"key": r.key, "hedge_ms": r.hedge.Milliseconds(), "read_timeout_ms": r.readTimeout.Milliseconds(),
		}})
		defer context.AfterFunc(ctx, func() { s.start("cancel", map[string]any{"request": id}) })()
		var resp response
		if output := wait(); json.Unmarshal(output, &resp) != nil {
			return malformed(output)
		}
		return resp
	}
}
