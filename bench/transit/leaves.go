package transit

import (
	"context"
	"strconv"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/mpreg/mpreg/bench/transit/transitpb"
)

// The services in this file call no others. They compute their data from the request, in place of
// a database, and build new messages for every response.

const (
	stationCount       = 128
	zoneCount          = 4
	departuresPerBoard = 20 // of five messages each
)

var (
	firstDeparture = time.Date(2030, time.March, 4, 8, 0, 0, 0, time.UTC)
	lineNames      = []string{"S1", "S2", "S41", "U3", "U7", "M10", "RE5"}
)

type timetable struct {
	pb.UnimplementedTimetableServer
}

func (timetable) ListDepartures(ctx context.Context, req *pb.ListDeparturesRequest) (*pb.ListDeparturesResponse, error) {
	lang, err := checkCall(ctx)
	if err != nil {
		return nil, err
	}
	station := func(n int) *pb.Station {
		id := n % stationCount
		return &pb.Station{Id: int32(id), Name: lang.stations[id]}
	}
	departures := make([]*pb.Departure, departuresPerBoard)
	for i := range departures {
		trip := int(req.GetStationId())*departuresPerBoard + i
		line := trip % len(lineNames)
		departures[i] = &pb.Departure{
			TripId:      int64(trip),
			Line:        &pb.Line{Name: lineNames[line], Color: uint32(0x204060 * (line + 1))},
			Scheduled:   timestamppb.New(firstDeparture.Add(time.Duration(i) * 3 * time.Minute)),
			Via:         station(trip + 1),
			Destination: station(trip + 9),
			Platform:    int32(1 + trip%6),
		}
	}
	return &pb.ListDeparturesResponse{Departures: departures}, nil
}

type vehicles struct {
	pb.UnimplementedVehiclesServer
}

func (vehicles) Locate(ctx context.Context, req *pb.LocateRequest) (*pb.LocateResponse, error) {
	if _, err := checkCall(ctx); err != nil {
		return nil, err
	}
	located := make([]*pb.Vehicle, len(req.GetTripIds()))
	for i, trip := range req.GetTripIds() {
		located[i] = &pb.Vehicle{
			Delay:     durationpb.New(time.Duration(trip%5) * 30 * time.Second),
			Position:  &pb.Position{Latitude: float64(520_000+trip) / 1e4, Longitude: float64(130_000+trip) / 1e4},
			Occupancy: pb.Occupancy(1 + trip%3),
		}
	}
	return &pb.LocateResponse{Vehicles: located}, nil
}

type alerts struct {
	pb.UnimplementedAlertsServer
}

func (alerts) ListAlerts(ctx context.Context, req *pb.ListAlertsRequest) (*pb.ListAlertsResponse, error) {
	lang, err := checkCall(ctx)
	if err != nil {
		return nil, err
	}
	active := make([]*pb.Alert, len(lang.alerts))
	for i, text := range lang.alerts {
		active[i] = &pb.Alert{Id: req.GetStationId()*10 + int32(i), Text: text}
	}
	return &pb.ListAlertsResponse{Alerts: active}, nil
}

type riders struct {
	pb.UnimplementedRidersServer
}

func (riders) GetRider(ctx context.Context, req *pb.GetRiderRequest) (*pb.Rider, error) {
	if _, err := checkCall(ctx); err != nil {
		return nil, err
	}
	id := req.GetRiderId()
	return &pb.Rider{
		Name:            "Rider " + strconv.FormatInt(id, 10),
		HomeZone:        int32(id % zoneCount),
		DiscountPercent: int32(id % 3 * 25),
	}, nil
}
