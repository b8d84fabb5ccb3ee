package servicetest

import (
	"context"
	"iter"

	"github.com/go-jose/go-jose/v4"
)

//go:generate go tool mpreggen -exact -prefix keyring Keyring
//mpreggen:readonly Keyring
//mpreggen:changes Keyring.Rotate
//mpreggen:accept jose.JSONWebKey

// Keyring has a library's struct with an any, an argument that only travels in, and an enum in each position.
type Keyring interface {
	Echo(ctx context.Context, keys jose.JSONWebKeySet) ([]jose.JSONWebKey, error)
	Rotate(ctx context.Context, keys []*jose.JSONWebKey, after map[string]int) error
	Submit(ctx context.Context, job *KeyJob) error
	Count(ctx context.Context, uses iter.Seq2[KeyUse, error]) (map[KeyUse]int, error)
	Uses(ctx context.Context) iter.Seq2[KeyUse, error]
}

// A KeyJob has each kind of part that could share memory with a message.
type KeyJob struct {
	Labels map[string]any
	Seed   []byte
	Sizes  []int
}

// A KeyUse is an enum whose last member does not fit an int64.
type KeyUse uint64

// The uses.
const (
	Signing KeyUse = iota
	Sealing
	AnyUse KeyUse = 1<<64 - 1
)
