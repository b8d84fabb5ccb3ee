package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
)

// A host is an application that embeds the nodes, and its surroundings.
type host struct {
	gateway      bool          // callers connect to a node without functions
	spare        bool          // one more node without functions can be a relay, or a second gateway
	metrics      bool          // nodes export metrics
	latency      time.Duration // of each connection, one way
	nodesCache   bool          // nodes have a caching interceptor
	clientsCache bool          // all clients share a caching interceptor
	accessFile   bool
	memory       memory
}

const (
	nodeToken   = "token-of-the-nodes"
	clientToken = "token-of-the-clients"

	accessRules = `
[[caller]]
name = "node"
token = "sha256:%x"
call = ["*"]
node = true

[[caller]]
name = "client"
token = "sha256:%x"
call = ["work", "stream", "consume", "echo", "mpreg.*"]
`
)

func (h host) serverOptions(t *testing.T, log *slog.Logger) (options []mpreg.ServerOption) {
	if h.nodesCache {
		options = append(options, mpreg.WithInterceptors(new(resultCache).intercept))
	}
	if h.accessFile {
		options = append(options, mpreg.WithToken(nodeToken))
		options = append(options, openAccessFile(t).Options(log)...)
	}
	return options
}

func openAccessFile(t *testing.T) *access.File {
	name := filepath.Join(t.TempDir(), "access.toml")
	text := fmt.Appendf(nil, accessRules, sha256.Sum256([]byte(nodeToken)), sha256.Sum256([]byte(clientToken)))
	if err := os.WriteFile(name, text, 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := access.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// clientCache is the cache of a host whose clients have one.
var clientCache resultCache

func (h host) clientOptions() (options []mpreg.ClientOption) {
	if h.clientsCache {
		options = append(options, mpreg.WithInterceptors(clientCache.intercept))
	}
	if h.accessFile {
		options = append(options, mpreg.WithToken(clientToken))
	}
	return options
}

// A resultCache keeps small results by all that an interceptor can see of a call, except its headers.
type resultCache struct{ results sync.Map }

const maxCachedSize = 16 * kib

func (c *resultCache) intercept(next mpreg.Invoker) mpreg.Invoker {
	return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
		if inv.Stream || inv.Request != nil {
			return next(ctx, inv)
		}
		key := cacheKey(inv)
		cached, _ := c.results.Load(key)
		if result, ok := cached.(mpreg.Value); ok {
			return result, nil
		}
		result, err := next(ctx, inv)
		if err == nil && len(result.Bytes()) <= maxCachedSize {
			c.results.Store(key, result)
		}
		return result, err
	}
}

func cacheKey(inv *mpreg.Invocation) [sha256.Size]byte {
	text := fmt.Append(nil, inv.Function, inv.Node, inv.Locs, inv.Kwargs)
	for _, arg := range inv.Args {
		text = append(text, arg.Bytes()...)
	}
	return sha256.Sum256(text)
}
