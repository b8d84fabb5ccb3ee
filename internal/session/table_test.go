package session

import (
	"testing"

	"pgregory.net/rapid"
)

func TestRequestTableMatchesMap(t *testing.T) {
	keys := rapid.SampledFrom([]requestKey{
		{u: "a"}, {u: "b"}, {id: 1 << 32}, {id: 2 << 32}, {id: 1}, {id: 1<<32 | 1},
		{id: maxSlots - 1}, {id: maxSlots}, {id: 1<<64 - 1},
	})
	rapid.Check(t, func(t *rapid.T) {
		var table requestTable
		model := make(map[requestKey]*pendingRequest)
		t.Repeat(map[string]func(*rapid.T){
			"add or remove": func(t *rapid.T) {
				key := keys.Draw(t, "key")
				if r := model[key]; r != nil {
					table.remove(r)
					delete(model, key)
				} else {
					model[key] = &pendingRequest{key: key}
					table.add(model[key])
				}
			},
			"remove another request with the same key": func(t *rapid.T) {
				table.remove(&pendingRequest{key: keys.Draw(t, "key")})
			},
			"": func(t *rapid.T) {
				if key := keys.Draw(t, "key"); table.get(key) != model[key] {
					t.Fatalf("wrong request for %v", key)
				}
				n := 0
				table.each(func(r *pendingRequest) {
					if n++; model[r.key] != r {
						t.Fatalf("stale request for %v", r.key)
					}
				})
				if n != len(model) {
					t.Fatalf("got %d requests, want %d", n, len(model))
				}
			},
		})
	})
}
