package cluster

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

const (
	// DialTimeout is the time to reach the host of one URL. After that, the host counts as
	// not there. Calls wait no longer for a link either, although the node may still answer
	// for as long as its authenticator may take: see replyTimeout.
	DialTimeout = 2 * time.Second

	// maxReply bounds that time if Config.HandshakeTimeout does not.
	maxReply = time.Minute

	// After a failed attempt to dial a node, calls make no further attempt for minRetry.
	// They fail at once, or go to other nodes. The pause doubles with each failure, up to
	// maxRetry.
	minRetry = 250 * time.Millisecond
	maxRetry = 10 * time.Second

	// detourAfter is how long a call waits for a new link if another node can pass it on.
	// The attempt to dial goes on, for later calls.
	detourAfter = 250 * time.Millisecond
)

// ErrSlowDial is the error of a call that does not wait any longer for a new link.
var ErrSlowDial = rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "there is no link to the node yet")

// errNoReply ends a dial to a node that has taken too long to answer.
var errNoReply = errors.New("the node does not answer")

const reasonSelf = "self"

// errSelf ends a link that leads from a node to itself. Either end may notice it; the
// other end recognizes the error by its details.
var errSelf = &rpcerr.Error{
	Code: rpcerr.InvalidRequest, Message: "the URL leads back to this node", Executed: rpcerr.ExecutedNo,
	Details: map[string]any{rpcerr.DetailReason: reasonSelf},
}

func IsSelf(err error) bool {
	e, ok := rpcerr.Find(err)
	return ok && e.Details[rpcerr.DetailReason] == reasonSelf
}

var (
	// errReplaced ends the links to a node's former process.
	errReplaced = errors.New("the node was restarted")

	// errNodeDied ends the silent links to a node that the cluster has declared dead.
	errNodeDied = errors.New("nothing was heard from the node, and the cluster has declared it dead")
)

// dialAttempt is an attempt to dial a node, at all of its URLs. Calls can wait for its
// end.
type dialAttempt struct {
	begun time.Time
	done  chan struct{} // closed when err is settled
	err   error
}

// dial starts to dial a node or a seed, for the gossip machine, which is told how the
// attempt ends. It does not wait for that.
func (c *Cluster) dial(d gossip.Dial) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return
	}
	if d.Node != "" {
		c.startDial(c.Member(d.Node), d)
		return
	}
	c.running.Go(func() { _ = c.reach(d) }) // reach tells the machine about an error
}

// startDial returns the attempt to dial m that is under way. If there is none, it starts
// one. mu is held, and the cluster is not closed.
func (c *Cluster) startDial(m *Member, d gossip.Dial) *dialAttempt {
	if m.attempt == nil {
		a := &dialAttempt{begun: time.Now(), done: make(chan struct{})}
		m.attempt = a
		c.running.Go(func() {
			err := c.reach(d)
			c.mu.Lock()
			m.attempt = nil
			if err != nil {
				m.retry = time.Now().Add(min(minRetry<<min(m.failures, 6), maxRetry))
				m.failures++
			} else {
				m.failures = 0
			}
			m.failure = err
			c.mu.Unlock()
			a.err = err
			close(a.done)
		})
	}
	return m.attempt
}

// Connect makes sure, for a call, that there is a link to m. It waits for a link that is
// about to work or for an attempt to dial m, but no longer than ctx. With detour, another
// node can pass the call on. Then connect waits for detourAfter at most, and not at all
// after an attempt has failed: two nodes that can't reach each other may stay so.
func (c *Cluster) Connect(ctx context.Context, m *Member, detour bool) error {
	c.mu.Lock()
	if m.Best.Load() != nil {
		c.mu.Unlock()
		return nil
	}
	if up, within := m.comingUp(); up != nil {
		c.mu.Unlock()
		if detour {
			within = min(within, detourAfter)
		}
		timer := time.NewTimer(within)
		defer timer.Stop()
		select {
		case <-up:
			return nil
		case <-ctx.Done():
			return rpcerr.FromContext(ctx, rpcerr.ExecutedNo)
		case <-timer.C:
		}
		c.mu.Lock()
	}
	if reason := c.mayNotDial(m); reason != "" {
		c.mu.Unlock()
		return rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "there is no link to the node: %s", reason)
	}
	a, urls := c.startDial(m, gossip.Dial{Node: m.ID, URLs: m.urls}), len(m.urls)
	wait := time.Until(a.begun.Add(dialTime(urls)))
	if detour {
		wait = min(wait, detourAfter)
		if m.failures > 0 {
			wait = 0
		}
	}
	c.mu.Unlock()
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-a.done:
	case <-ctx.Done():
		return rpcerr.FromContext(ctx, rpcerr.ExecutedNo)
	case <-timer.C:
		if detour {
			return ErrSlowDial
		}
		return rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "there is no link to the node: %w", errNoReply)
	}
	if a.err != nil {
		return rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "there is no link to the node: %w", a.err)
	}
	return nil
}

// comingUp returns a channel that is closed when a link to m works, and how long to wait
// for that. It returns nil unless the other end has opened a link that is about to work.
// The cluster's mu is held.
func (m *Member) comingUp() (up <-chan struct{}, within time.Duration) {
	for _, s := range m.sessions {
		if !s.works() && !s.silent && !s.given && !s.goneAway {
			within = max(within, DialTimeout-time.Since(s.since))
		}
	}
	if within <= 0 {
		return nil, 0
	}
	if m.up == nil {
		m.up = make(chan struct{})
	}
	return m.up, within
}

// mayNotDial says why a call neither dials m now nor waits for an attempt that is under
// way; empty if it may. If the last attempt has failed, no call has to wait for another
// timeout. mu is held.
func (c *Cluster) mayNotDial(m *Member) string {
	switch {
	case c.closed:
		return "this node is stopping"
	case m.state == gossip.Dead || m.state == gossip.Left:
		return "it has left or is dead"
	case len(m.urls) == 0:
		return "it can't be dialed, and has not opened a link to this node"
	case m.failures == 0:
		return ""
	case m.attempt != nil || m.state == gossip.Suspect:
		return fmt.Sprintf("the last attempt failed: %v", m.failure)
	case time.Now().Before(m.retry):
		return fmt.Sprintf("the next attempt is made in %v; the last attempt failed: %v", time.Until(m.retry).Round(time.Millisecond), m.failure)
	}
	return ""
}

// reach dials the URLs of d, and tells the machine how that ended.
func (c *Cluster) reach(d gossip.Dial) error {
	begun := time.Now()
	s, err := c.openAny(c.dialing, d)
	result := dialResult(d, s, err)
	yield()
	// If the dial ended long after its timeouts, this process was slow, and may not have
	// looked at an answer that had come.
	most := dialTime(len(d.URLs))
	if errors.Is(err, errNoReply) {
		most += c.replyTimeout() - DialTimeout
	}
	result.Late = time.Since(begun) > most+DialTimeout/8
	switch result.Outcome {
	case gossip.Self:
		if d.Seed != "" && c.Self.LogThrottle.Allow("self "+d.Seed) {
			c.Self.Log.Info("a peer's URL leads to the node itself", "url", config.RedactQuery(d.Seed, d.Seed))
		}
	case gossip.WrongNode:
		err = fmt.Errorf("another node answers at its URL: %s (%s)", s.Peer.RemoteHello().Name, s.Peer.RemoteHello().Node)
	}
	c.step(func(m *gossip.Machine, now time.Duration) {
		c.seeds.dialed(d.Seed, result.Node, err)
		m.DialDone(now, d, result)
	})
	return err
}

// dialTime returns how long it takes at most to find out that no host answers at any of n URLs.
func dialTime(n int) time.Duration { return DialTimeout + time.Duration(n-1)*link.Stagger }

// replyTimeout returns how long a node that is dialed may take to accept the link. Its authenticator
// may take as long as this node's own may.
func (c *Cluster) replyTimeout() time.Duration {
	return max(min(c.Self.Config.HandshakeTimeout, maxReply), DialTimeout)
}

// dialResult returns the result of a dial, for the machine.
func dialResult(d gossip.Dial, s *Link, err error) gossip.DialResult {
	if err == nil {
		said := s.Peer.RemoteHello()
		r := gossip.DialResult{Outcome: gossip.Linked, Node: said.Node, Incarnation: said.Incarnation}
		if d.Node != "" && d.Node != said.Node {
			r.Outcome = gossip.WrongNode
		}
		return r
	}
	e, _ := rpcerr.Find(err)
	switch {
	case e != nil && e.Code == rpcerr.WrongCluster:
		return gossip.DialResult{Outcome: gossip.WrongCluster}
	case IsSelf(err):
		return gossip.DialResult{Outcome: gossip.Self}
	case allRefused(err):
		return gossip.DialResult{Outcome: gossip.Refused}
	}
	return gossip.DialResult{Outcome: gossip.NoResponse}
}

// allRefused reports whether every address that was dialed has refused the connection.
func allRefused(err error) bool {
	failures, several := errors.AsType[link.Failures](err)
	if !several {
		return errors.Is(err, syscall.ECONNREFUSED)
	}
	return !slices.ContainsFunc(failures, func(err error) bool { return !allRefused(err) })
}

// openAny opens a link at the first of several URLs that works. It tries them side by side.
func (c *Cluster) openAny(ctx context.Context, d gossip.Dial) (*Link, error) {
	if len(d.URLs) == 0 {
		return nil, errNoURL
	}
	s, winner, errs := link.Race(ctx, len(d.URLs), c.running.Go, func(ctx context.Context, i int) (*Link, error) {
		s, err := c.openURL(ctx, d.URLs[i])
		if err != nil && ctx.Err() == nil {
			c.logFailure(d, d.URLs[i], err)
		}
		return s, err
	}, func(*Link) {}) // the link of a second URL that works is closed as a duplicate
	if winner < 0 {
		return nil, errs
	}
	return s, nil
}

var errNoURL = errors.New("the node has no URL")

// logFailure logs why a URL does not work. It is a warning, at most once an hour, if the
// URL is of a configured peer, or if a member refuses this node. All other failures are
// debug lines: the gossip machine judges whether a member can be reached, and where a lost
// node was, any program may be now.
func (c *Cluster) logFailure(d gossip.Dial, url string, err error) {
	_, coded := rpcerr.Find(err)
	shown, why := config.RedactQuery(url, url), config.RedactQuery(err.Error(), url)
	switch {
	case IsSelf(err), c.Self.Draining():
	case (d.Seed != "" || coded && d.Node != "") && c.Self.LogThrottle.Allow(dialKey(url, err)):
		c.Self.Log.Warn("no link to a peer: the node keeps trying; failures like this one are not logged again for an hour", "url", shown, "err", why)
	default:
		c.Self.Log.Debug("no link to a peer", "url", shown, "peer_id", d.Node, "err", why)
	}
}

// dialKey returns the key under which a failure to dial is logged: failures with the same
// key are logged once an hour.
func dialKey(url string, err error) string {
	if e, ok := rpcerr.Find(err); ok && e.Code == rpcerr.WrongCluster {
		theirs, _ := e.Details[rpcerr.DetailCluster].(string)
		return rpcerr.RejectionLogKey(e, theirs)
	}
	// The kind is part of the key: if a peer is first not up, and then has a certificate that
	// this node does not trust or refuses this node, all of that is logged.
	kind := rootKind(err)
	if e, ok := rpcerr.Find(err); ok {
		kind = e.Code.String()
	} else if status, ok := errors.AsType[*link.StatusError](err); ok {
		kind = strconv.Itoa(status.Code)
	}
	return "dial " + url + " " + kind
}

// rootKind returns what kind of error is at the root of err. Texts are no part of it, except those
// of the system: they may have a port or the time, and be different each time.
func rootKind(err error) string {
	for {
		var next error
		switch e := err.(type) { //nolint:errorlint // it unwraps
		case interface{ Unwrap() error }:
			next = e.Unwrap()
		case interface{ Unwrap() []error }:
			if all := e.Unwrap(); len(all) > 0 {
				next = all[0]
			}
		case syscall.Errno:
			return e.Error()
		case x509.CertificateInvalidError:
			return fmt.Sprintf("%T %d", e, e.Reason)
		}
		if next == nil {
			return fmt.Sprintf("%T", err)
		}
		err = next
	}
}

// openURL opens a link to a URL, and settles whether the two ends belong to one cluster.
func (c *Cluster) openURL(ctx context.Context, url string) (*Link, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, c.replyTimeout(), errNoReply)
	defer cancel()
	target, connect := c.target(url)
	return c.network.Dial(ctx, url, target, link.DialOptions{NetDial: connect, Resolver: c.names, ConnectTimeout: DialTimeout})
}
