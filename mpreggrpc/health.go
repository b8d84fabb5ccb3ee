package mpreggrpc

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/hook"
)

// healthService is the one service that unrelated programs register under the same name. Routing takes them for replicas, so
// the node that gets a call finds the one that is meant.
const healthService = "grpc.health.v1.Health"

// routeHealth wraps the handler of a method of healthService.
func (r Registrar) routeHealth(handle func(*serverStream) error) func(*serverStream) error {
	var directory healthDirectory
	var wasShared atomic.Bool
	isShared := func() bool { // an outage of the other service must not make this one respond for it
		shared := directory.of(r.server()).shared || wasShared.Load() && isDown(r.server(), "")
		wasShared.Store(shared)
		return shared
	}
	return func(s *serverStream) error {
		info := mpreg.InfoFromContext(s.ctx)
		service := ""
		if request, ok := s.request.(interface{ GetService() string }); ok {
			service = request.GetService()
		}
		switch {
		case info.Pinned:
		case service != "":
			return relayHealth(r.server(), directory.of(r.server()), s, service, handle)
		case !overlap(info.Locs, r.Locs) && isShared():
			return status.Error(codes.FailedPrecondition,
				"mpreggrpc: several services have registered "+healthService+"; name one in the request, or a loc or a node in the call")
		}
		return handle(s)
	}
}

// relayHealth passes a call on if another node has the service, or knows its name.
func relayHealth(server *mpreg.Server, known *healthNodes, s *serverStream, service string, handle func(*serverStream) error) error {
	md, _ := metadata.FromIncomingContext(s.ctx)
	opts, err := appendMetadata([]mpreg.CallOption{useBinary}, md, "")
	if err != nil {
		return err
	}
	client := mpreg.FromContext(s.ctx).With(opts...)
	node := known.byService[service]
	if node == "" && isDown(server, service+"/") {
		return status.Errorf(codes.Unavailable, "mpreggrpc: service %s is down", service)
	}
	if node == "" && known.shared { // it may be a name such as "readiness"
		for reply, err := range client.CallAll(s.ctx, healthService+"/Check", s.request) {
			if err == nil && node != server.ID() {
				node = reply.NodeID
			}
		}
	}
	if node == "" || node == server.ID() {
		return handle(s)
	}
	call := clientCall{path: s.method.path, client: client.With(mpreg.OnNode(node))}
	return toStatus(call.receive(s.ctx, s.request, nil, func(v mpreg.Value) error {
		response := new(rawMessage)
		if err := decodeResponse(v, response); err != nil {
			return err
		}
		return s.SendMsg(response)
	}))
}

// isDown reports whether a method whose name starts with prefix has lost its last provider.
func isDown(server *mpreg.Server, prefix string) bool {
	return hook.Inspect(server).HasLost(func(name string) bool { return strings.HasPrefix(name, prefix) && strings.Contains(name, "/") })
}

// healthNodes says which nodes have healthService. It is immutable.
type healthNodes struct {
	version   uint64            // of the catalogs
	shared    bool              // see sharesHealth
	byService map[string]string // the ID of such a node for each service, preferably this node's
}

// A healthDirectory keeps the healthNodes until the cluster changes, so that a check need not list the cluster.
type healthDirectory struct {
	mu    sync.Mutex
	nodes *healthNodes
}

func (d *healthDirectory) of(server *mpreg.Server) *healthNodes {
	d.mu.Lock()
	defer d.mu.Unlock()
	version := hook.Inspect(server).CatalogVersion()
	if d.nodes != nil && d.nodes.version == version {
		return d.nodes
	}
	members := server.Members()
	d.nodes = &healthNodes{version: version, shared: sharesHealth(members), byService: make(map[string]string)}
	for _, m := range slices.Backward(members) { // so that this node, which comes first, wins
		if services := servicesOf(m); slices.Contains(services, healthService) {
			for _, service := range services {
				d.nodes.byService[service] = m.ID
			}
		}
	}
	return d.nodes
}

// sharesHealth reports whether another member has healthService, and no other service in common with the first.
func sharesHealth(members []mpreg.Member) bool {
	own := slices.DeleteFunc(servicesOf(members[0]), func(service string) bool { return service == healthService })
	return slices.ContainsFunc(members[1:], func(m mpreg.Member) bool {
		services := servicesOf(m)
		return slices.Contains(services, healthService) && !overlap(own, services) && len(own)+len(services) > 1
	})
}

// servicesOf returns the gRPC services of a member.
func servicesOf(m mpreg.Member) (services []string) {
	for _, f := range m.Functions {
		if service, _, ok := strings.Cut(f.Name, "/"); ok && !slices.Contains(services, service) {
			services = append(services, service)
		}
	}
	return services
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(s string) bool { return slices.Contains(b, s) })
}
