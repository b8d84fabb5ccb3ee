package chaos_test

import (
	"context"
	"sync"

	"github.com/mpreg/mpreg"
)

// chainPath is the name of chains in a tally.
const chainPath = "chains"

// A chainCounter counts forwarded requests with several commands. The zero value is ready to use.
type chainCounter struct {
	mu       sync.Mutex
	commands map[<-chan struct{}]int // by the Done channel of their request
}

// attach observes a node.
func (c *chainCounter) attach(s *mpreg.Server) {
	s.Observe(func(ctx context.Context, e mpreg.Event) {
		if e.PeerID == "" {
			return
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.commands == nil {
			c.commands = make(map[<-chan struct{}]int)
		}
		c.commands[ctx.Done()]++
	}, mpreg.CommandFinished, mpreg.CommandFailed)
}

func (c *chainCounter) count() (chains int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.commands {
		if n > 1 {
			chains++
		}
	}
	return chains
}
