// Package transit is the application of the benchmark: the departure boards of a transit network.
// It is ordinary gRPC code, and does not know which library carries its calls.
//
// One page takes six calls:
//
//	front end ─┬─ Boards ─┬─ Timetable, then Vehicles
//	           │          └─ Alerts
//	           └─ Fares ──── Riders
//
// Every call has a deadline, and the rider's language as metadata.
package transit

import (
	"google.golang.org/grpc"

	pb "github.com/mpreg/mpreg/bench/transit/transitpb"
)

// Connector returns the connection to the service with the given name.
type Connector func(service string) grpc.ClientConnInterface

// Service is a part of the application that runs in its own process.
type Service struct {
	Name     string
	Register func(grpc.ServiceRegistrar, Connector)
}

// Services lists each service after those that it calls.
var Services = []Service{
	{"timetable", func(r grpc.ServiceRegistrar, _ Connector) { pb.RegisterTimetableServer(r, timetable{}) }},
	{"vehicles", func(r grpc.ServiceRegistrar, _ Connector) { pb.RegisterVehiclesServer(r, vehicles{}) }},
	{"alerts", func(r grpc.ServiceRegistrar, _ Connector) { pb.RegisterAlertsServer(r, alerts{}) }},
	{"riders", func(r grpc.ServiceRegistrar, _ Connector) { pb.RegisterRidersServer(r, riders{}) }},
	{"fares", func(r grpc.ServiceRegistrar, connect Connector) { pb.RegisterFaresServer(r, newFares(connect)) }},
	{"boards", func(r grpc.ServiceRegistrar, connect Connector) { pb.RegisterBoardsServer(r, newBoards(connect)) }},
}
