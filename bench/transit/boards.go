package transit

import (
	"context"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/mpreg/mpreg/bench/transit/transitpb"
)

// boards joins a station's timetable with the vehicles' positions and the alerts.
type boards struct {
	pb.UnimplementedBoardsServer
	timetable pb.TimetableClient
	vehicles  pb.VehiclesClient
	alerts    pb.AlertsClient
}

func newBoards(connect Connector) boards {
	return boards{
		timetable: pb.NewTimetableClient(connect("timetable")),
		vehicles:  pb.NewVehiclesClient(connect("vehicles")),
		alerts:    pb.NewAlertsClient(connect("alerts")),
	}
}

func (b boards) GetBoard(ctx context.Context, req *pb.GetBoardRequest) (*pb.Board, error) {
	lang, err := checkCall(ctx)
	if err != nil {
		return nil, err
	}
	var rows []*pb.Row
	var active *pb.ListAlertsResponse
	calls, ctx := errgroup.WithContext(withLanguage(ctx, lang.tag))
	calls.Go(func() (err error) {
		rows, err = b.rows(ctx, req.GetStationId())
		return err
	})
	calls.Go(func() (err error) {
		active, err = b.alerts.ListAlerts(ctx, &pb.ListAlertsRequest{StationId: req.GetStationId()})
		return err
	})
	if err := calls.Wait(); err != nil {
		return nil, err
	}
	return &pb.Board{Rows: rows, Alerts: active.GetAlerts()}, nil
}

func (b boards) rows(ctx context.Context, station int32) ([]*pb.Row, error) {
	listed, err := b.timetable.ListDepartures(ctx, &pb.ListDeparturesRequest{StationId: station})
	if err != nil {
		return nil, err
	}
	departures := listed.GetDepartures()
	trips := make([]int64, len(departures))
	for i, d := range departures {
		trips[i] = d.GetTripId()
	}
	located, err := b.vehicles.Locate(ctx, &pb.LocateRequest{TripIds: trips})
	if err != nil {
		return nil, err
	}
	if n := len(located.GetVehicles()); n != len(trips) {
		return nil, status.Errorf(codes.Internal, "got %d vehicles for %d trips", n, len(trips))
	}
	rows := make([]*pb.Row, len(departures))
	for i, vehicle := range located.GetVehicles() {
		rows[i] = newRow(departures[i], vehicle)
	}
	return rows, nil
}

func newRow(d *pb.Departure, v *pb.Vehicle) *pb.Row {
	expected := d.GetScheduled().AsTime().Add(v.GetDelay().AsDuration())
	return &pb.Row{
		Line:        d.GetLine(),
		Destination: d.GetDestination(),
		Via:         d.GetVia().GetName(),
		Platform:    d.GetPlatform(),
		Expected:    timestamppb.New(expected),
		Position:    v.GetPosition(),
		Occupancy:   v.GetOccupancy(),
	}
}
