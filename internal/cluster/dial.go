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
	// dialTimeout is the time to reach the host of one URL. After that, the host counts as
	// not there. Calls wait no longer for a link either, although the node may still answer
	// for as long as its authenticator may take: see replyTimeout.
	dialTimeout = 2 * time.Second

	// maxHandshakeTimeout bounds that time if Config.HandshakeTimeout does not.
	maxHandshakeTimeout = time.Minute

	// After a failed attempt to dial a node, calls make no further attempt for minRetry.
	// They fail at once, or go to other nodes. The pause doubles with each failure, up to
	// maxRetry.
	minDialBackoff = 250 * time.Millisecond
	maxDialBackoff = 10 * time.Second

	// relayAfter is how long a call waits for a new link if another node can pass it on.
	// The attempt to dial goes on, for later calls.
	relayAfter = 250 * time.Millisecond
)

// errSlowDial is the error of a call that does not wait any longer for a new link.
var errSlowDial = rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "there is no link to the node yet")

// errNoResponse ends a dial to a node that has taken too long to answer.
var errNoResponse = errors.New("the node does not answer")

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
	started time.Time
	done    chan struct{} // closed when err is settled
	err     error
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
		c.startDial(c.ensureMember(d.Node), d)
		return
	}
	c.goroutines.Go(func() { _ = c.runDial(d) }) // reach tells the machine about an error
}

// startDial returns the attempt to dial m that is under way. If there is none, it starts
// one. mu is held, and the cluster is not closed.
func (c *Cluster) startDial(m *Member, d gossip.Dial) *dialAttempt {
	if m.attempt == nil {
		a := &dialAttempt{started: time.Now(), done: make(chan struct{})}
		m.attempt = a
		c.goroutines.Go(func() {
			err := c.runDial(d)
			c.mu.Lock()
			m.attempt = nil
			if err != nil {
				m.retryAt = time.Now().Add(min(minDialBackoff<<min(m.dialFailures, 6), maxDialBackoff))
				m.dialFailures++
			} else {
				m.dialFailures = 0
			}
			m.dialErr = err
			c.mu.Unlock()
			a.err = err
			close(a.done)
		})
	}
	return m.attempt
}

// connect makes sure, for a call, that there is a link to m. It waits for a link that is
// about to work or for an attempt to dial m, but no longer than ctx. With detour, another
// node can pass the call on. Then connect waits for detourAfter at most, and not at all
// after an attempt has failed: two nodes that can't reach each other may stay so.
func (c *Cluster) connect(ctx context.Context, m *Member, canRelay bool) error {
	c.mu.Lock()
	if m.best.Load() != nil {
		c.mu.Unlock()
		return nil
	}
	if up, timeout := m.pendingLink(); up != nil {
		c.mu.Unlock()
		if canRelay {
			timeout = min(timeout, relayAfter)
		}
		timer := time.NewTimer(timeout)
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
	if reason := c.dialBlocked(m); reason != "" {
		c.mu.Unlock()
		return rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "there is no link to the node: %s", reason)
	}
	a, urls := c.startDial(m, gossip.Dial{Node: m.ID, URLs: m.urls}), len(m.urls)
	wait := time.Until(a.started.Add(maxDialTime(urls)))
	if canRelay {
		wait = min(wait, relayAfter)
		if m.dialFailures > 0 {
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
		if canRelay {
			return errSlowDial
		}
		return rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "there is no link to the node: %w", errNoResponse)
	}
	if a.err != nil {
		return rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "there is no link to the node: %w", a.err)
	}
	return nil
}

// pendingLink returns a channel that is closed when a link to m works, and how long to wait
// for that. It returns nil unless the other end has opened a link that is about to work.
// The cluster's mu is held.
func (m *Member) pendingLink() (up <-chan struct{}, timeout time.Duration) {
	for _, l := range m.links {
		if !l.confirmed() && !l.silent && !l.retired && !l.gotGoaway {
			timeout = max(timeout, dialTimeout-time.Since(l.addedAt))
		}
	}
	if timeout <= 0 {
		return nil, 0
	}
	if m.linkUp == nil {
		m.linkUp = make(chan struct{})
	}
	return m.linkUp, timeout
}

// dialBlocked says why a call neither dials m now nor waits for an attempt that is under
// way; empty if it may. If the last attempt has failed, no call has to wait for another
// timeout. mu is held.
func (c *Cluster) dialBlocked(m *Member) string {
	switch {
	case c.closed:
		return "this node is stopping"
	case m.state == gossip.Dead || m.state == gossip.Left:
		return "it has left or is dead"
	case len(m.urls) == 0:
		return "it can't be dialed, and has not opened a link to this node"
	case m.dialFailures == 0:
		return ""
	case m.attempt != nil || m.state == gossip.Suspect:
		return fmt.Sprintf("the last attempt failed: %v", m.dialErr)
	case time.Now().Before(m.retryAt):
		return fmt.Sprintf("the next attempt is made in %v; the last attempt failed: %v", time.Until(m.retryAt).Round(time.Millisecond), m.dialErr)
	}
	return ""
}

// runDial dials the URLs of d, and tells the machine how that ended.
func (c *Cluster) runDial(d gossip.Dial) error {
	started := time.Now()
	l, err := c.openAny(c.dialCtx, d)
	result := dialResult(d, l, err)
	yield()
	// If the dial ended long after its timeouts, this process was slow, and may not have
	// looked at an answer that had come.
	limit := maxDialTime(len(d.URLs))
	if errors.Is(err, errNoResponse) {
		limit += c.handshakeTimeout() - dialTimeout
	}
	result.Late = time.Since(started) > limit+dialTimeout/8
	switch result.Outcome {
	case gossip.Self:
		if d.Seed != "" && c.node.LogThrottle.Allow("self "+d.Seed) {
			c.node.Log.Info("a peer's URL leads to the node itself", "url", config.RedactQuery(d.Seed, d.Seed))
		}
	case gossip.WrongNode:
		err = fmt.Errorf("another node answers at its URL: %s (%s)", l.Peer.RemoteHello().Name, l.Peer.RemoteHello().Node)
	}
	c.step(func(m *gossip.Machine, now time.Duration) {
		c.seeds.recordDial(d.Seed, result.Node, err)
		m.DialDone(now, d, result)
	})
	return err
}

// maxDialTime returns how long it takes at most to find out that no host answers at any of n URLs.
func maxDialTime(n int) time.Duration { return dialTimeout + time.Duration(n-1)*link.Stagger }

// handshakeTimeout returns how long a node that is dialed may take to accept the link. Its authenticator
// may take as long as this node's own may.
func (c *Cluster) handshakeTimeout() time.Duration {
	return max(min(c.node.Config.HandshakeTimeout, maxHandshakeTimeout), dialTimeout)
}

// dialResult returns the result of a dial, for the machine.
func dialResult(d gossip.Dial, l *Link, err error) gossip.DialResult {
	if err == nil {
		hello := l.Peer.RemoteHello()
		r := gossip.DialResult{Outcome: gossip.Linked, Node: hello.Node, Incarnation: hello.Incarnation}
		if d.Node != "" && d.Node != hello.Node {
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
	l, winner, errs := link.Race(ctx, len(d.URLs), c.goroutines.Go, func(ctx context.Context, i int) (*Link, error) {
		l, err := c.openURL(ctx, d.URLs[i])
		if err != nil && ctx.Err() == nil {
			c.logDialFailure(d, d.URLs[i], err)
		}
		return l, err
	}, func(*Link) {}) // the link of a second URL that works is closed as a duplicate
	if winner < 0 {
		return nil, errs
	}
	return l, nil
}

var errNoURL = errors.New("the node has no URL")

// logDialFailure logs why a URL does not work. It is a warning, at most once an hour, if the
// URL is of a configured peer, or if a member refuses this node. All other failures are
// debug lines: the gossip machine judges whether a member can be reached, and where a lost
// node was, any program may be now.
func (c *Cluster) logDialFailure(d gossip.Dial, url string, err error) {
	_, coded := rpcerr.Find(err)
	redacted, reason := config.RedactQuery(url, url), config.RedactQuery(err.Error(), url)
	switch {
	case IsSelf(err), c.node.Draining():
	case (d.Seed != "" || coded && d.Node != "") && c.node.LogThrottle.Allow(dialKey(url, err)):
		c.node.Log.Warn("no link to a peer: the node keeps trying; failures like this one are not logged again for an hour", "url", redacted, "err", reason)
	default:
		c.node.Log.Debug("no link to a peer", "url", redacted, "peer_id", d.Node, "err", reason)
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
	ctx, cancel := context.WithTimeoutCause(ctx, c.handshakeTimeout(), errNoResponse)
	defer cancel()
	target, connect := c.dialTarget(url)
	return c.network.Dial(ctx, url, target, link.DialOptions{NetDial: connect, Resolver: c.resolver, ConnectTimeout: dialTimeout})
}
