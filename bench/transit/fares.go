package transit

import (
	"context"

	pb "github.com/mpreg/mpreg/bench/transit/transitpb"
)

const centsPerZone = 240

// fares prices a rider's trip home.
type fares struct {
	pb.UnimplementedFaresServer
	riders pb.RidersClient
}

func newFares(connect Connector) fares {
	return fares{riders: pb.NewRidersClient(connect("riders"))}
}

func (f fares) GetFare(ctx context.Context, req *pb.GetFareRequest) (*pb.Fare, error) {
	lang, err := checkCall(ctx)
	if err != nil {
		return nil, err
	}
	rider, err := f.riders.GetRider(withLanguage(ctx, lang.tag), &pb.GetRiderRequest{RiderId: req.GetRiderId()})
	if err != nil {
		return nil, err
	}
	from := req.GetStationId() % zoneCount
	to := rider.GetHomeZone()
	zones := 1 + max(from, to) - min(from, to)
	cents := zones * centsPerZone * (100 - rider.GetDiscountPercent()) / 100
	return &pb.Fare{RiderName: rider.GetName(), Cents: cents}, nil
}
