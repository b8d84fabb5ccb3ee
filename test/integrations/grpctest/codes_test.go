package grpctest_test

import (
	"context"
	"testing"

	"google.golang.org/grpc/codes"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpreggrpc"
)

// These tests are not in mpreggrpc, whose own tests also run against a commit that has an older table, or none.

func TestCodesBecomeStatuses(t *testing.T) {
	for _, row := range rpcerr.Codes {
		err := &mpreg.Error{Code: mpreg.Code(row.Code), Executed: mpreg.ExecutedNo}
		if got := mpreggrpc.Status(err).Code().String(); got != row.GRPCCode {
			t.Errorf("a stub gets %s for %s, but rpcerr.Codes has %s: correct mpregCodes or grpcCode in mpreggrpc/status.go",
				got, row.Name, row.GRPCCode)
		}
	}
}

// failingService returns the status that the request names.
type failingService struct {
	pb.UnimplementedTestServiceServer
}

func (failingService) UnaryCall(_ context.Context, r *pb.SimpleRequest) (*pb.SimpleResponse, error) {
	return nil, status.Error(codes.Code(r.GetResponseSize()), "failed")
}

func TestStatusesBecomeCodes(t *testing.T) {
	node := nodetest.NewServer(t, mpreg.Config{})
	pb.RegisterTestServiceServer(mpreggrpc.Registrar{Server: node}, failingService{})
	nodetest.Run(t, node)
	stub := pb.NewTestServiceClient(mpreggrpc.Conn{Client: node.Client()})
	for returned := codes.Canceled; returned <= codes.Unauthenticated; returned++ {
		want := rpcerr.Failed
		for _, row := range rpcerr.Codes {
			if row.Code.Has(rpcerr.SameInGRPC) && row.GRPCCode == returned.String() {
				want = row.Code
			}
		}
		_, err := stub.UnaryCall(patient(t), &pb.SimpleRequest{ResponseSize: int32(returned)})
		if got := rpcerr.Code(nodetest.AsError(t, err).Code); got != want {
			t.Errorf("a handler's %s becomes %s, but by rpcerr.Codes it is %s: correct mpregCodes in mpreggrpc/status.go",
				returned, got.String(), want.String())
		}
	}
}
