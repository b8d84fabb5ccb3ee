package chaos_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// anyNode lets traffic choose a probe's coordinator.
const anyNode = -1

// traffic sends the probes of a deployment. Only the test's goroutine may call its methods.
type traffic struct {
	*deployment
	ctx      context.Context
	r        *rand.Rand
	cluster  *mpregtest.Cluster
	timeline *timeline
	clients  []*caller
	http     []*httpCaller // by node
	running  sync.WaitGroup
	probes   []*probe
}

func newTraffic(ctx context.Context, d *deployment, cluster *mpregtest.Cluster, tl *timeline) *traffic {
	tr := &traffic{deployment: d, ctx: ctx, r: rand.New(rand.NewPCG(d.seed, 11)), cluster: cluster, timeline: tl}
	for i := range 4 {
		opts := clientOptions()
		if i%2 == 0 {
			opts = append(opts, mpreg.WithCodec(codec.CBOR{}))
		}
		nodes := tr.r.Perm(d.reachable())[:2]
		if i == 0 && len(d.victims) > 0 && d.victims[0] < d.reachable() && d.victims[0] != nodes[1] {
			nodes[0] = d.victims[0]
		}
		if d.class == scaling && !slices.Contains(nodes, frontNode) {
			nodes = append(nodes, frontNode)
		}
		tr.clients = append(tr.clients, &caller{nodes: nodes, client: cluster.ClientOf(nodes, opts...)})
	}
	if d.class == restarts || d.class == scaling || d.class == oneKill {
		tr.addDiscoveringClient()
	}
	for node := range d.reachable() {
		h := &httpCaller{urls: []string{"http://" + nodeName(node)}, gentle: true}
		h.transport.DialContext = cluster.Dial
		tr.http = append(tr.http, h)
	}
	return tr
}

// addDiscoveringClient adds a client that has only the URL of a victim, and learns of other nodes from it.
func (tr *traffic) addDiscoveringClient() {
	if tr.victims[0] >= tr.reachable() {
		return
	}
	nodes := tr.victims[:1]
	client := tr.cluster.ClientOf(nodes, clientOptions()...)
	tr.running.Go(func() { _ = client.Ready(tr.ctx) }) // its probes report a failure
	tr.clients = append(tr.clients, &caller{nodes: nodes, client: client})
}

// clientOptions returns the options of every Go client.
func clientOptions() []mpreg.ClientOption {
	if *logs {
		return nil
	}
	return []mpreg.ClientOption{mpreg.WithLogger(testkit.Quiet)}
}

// send makes a call after a delay. Unless node is anyNode, that node makes it in process, if it is still
// running then.
func (tr *traffic) send(c *call, delay time.Duration, node int) {
	p := &probe{call: c, transport: oneOf(tr.r, byClient, byClient, inProcess, inProcess, byHTTP)}
	goOnly := c.graph.shape == callAllShape || c.graph.shape == uploadShape || c.options.node != ""
	if node != anyNode || goOnly && p.transport == byHTTP {
		p.transport = inProcess
	}
	c.client = tr.r.IntN(len(tr.clients))
	c.timeout = tr.deadline(c)
	order := tr.r.Perm(tr.nodes)
	if node != anyNode {
		order = slices.Insert(order, 0, node)
	}
	tr.probes = append(tr.probes, p)
	tr.running.Go(func() {
		testkit.Pass(delay)
		c.at = tr.timeline.now()
		switch p.transport {
		case byClient:
			p.nodes = tr.clients[c.client].nodes
			p.do(tr.ctx, tr.clients[c.client].client)
		case inProcess:
			p.nodes = []int{tr.choose(order, tr.timeline.running)}
			p.do(tr.ctx, tr.cluster.Node(p.nodes[0]).Server().Client())
		case byHTTP:
			tr.post(p, order)
		}
	})
}

// choose returns the first usable node. It skips a node that will be killed or frozen, because a caller
// that is tied to it has no way to fail over.
func (tr *traffic) choose(order []int, usable func(node int) bool) int {
	return order[slices.IndexFunc(order, func(node int) bool {
		return usable(node) && (!tr.class.abrupt() || !tr.stops(node))
	})]
}

// post sends a probe over HTTP as a load balancer would: to a ready node, and once more if that node
// turns out to be stopping.
func (tr *traffic) post(p *probe, order []int) {
	ready := func(node int) bool { return node < tr.reachable() && tr.timeline.ready(node) }
	first := *p.call
	p.nodes = []int{tr.choose(order, ready)}
	tr.http[p.nodes[0]].do(tr.ctx, p.call)
	if p.err == nil || p.err.Executed != mpreg.ExecutedNo || !tr.timeline.stopped(p.nodes[0], p.at, p.end()) {
		return
	}
	rejected := *p
	p.rejected = &rejected
	p.call = &first
	p.at = tr.timeline.now()
	p.nodes = []int{tr.choose(order, ready)}
	tr.http[p.nodes[0]].do(tr.ctx, p.call)
}

// wait waits for all probes. Their deadlines limit how long that takes.
func (tr *traffic) wait() {
	tr.running.Wait()
	for _, h := range tr.http {
		h.transport.CloseIdleConnections()
	}
}
