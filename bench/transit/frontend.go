package transit

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	pb "github.com/mpreg/mpreg/bench/transit/transitpb"
)

// pageTimeout is the deadline of a page's calls. It is long, because tests run on busy machines.
const pageTimeout = 30 * time.Second

type frontEnd struct {
	boards pb.BoardsClient
	fares  pb.FaresClient
}

// NewFrontEnd returns the handler of GET /stations/{station}?rider=ID, which responds with a page in JSON.
func NewFrontEnd(connect Connector) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /stations/{station}", frontEnd{
		boards: pb.NewBoardsClient(connect("boards")),
		fares:  pb.NewFaresClient(connect("fares")),
	})
	return mux
}

func (f frontEnd) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	station, err := strconv.ParseUint(r.PathValue("station"), 10, 16)
	if err != nil {
		http.Error(w, "invalid station: "+err.Error(), http.StatusBadRequest)
		return
	}
	rider, err := strconv.ParseUint(r.URL.Query().Get("rider"), 10, 32)
	if err != nil {
		http.Error(w, "invalid rider: "+err.Error(), http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	p, err := f.page(withLanguage(ctx, r.Header.Get("Accept-Language")), int32(station), int64(rider))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(p) // it fails only if the client has gone
}

func (f frontEnd) page(ctx context.Context, station int32, rider int64) (page, error) {
	var board *pb.Board
	var fare *pb.Fare
	calls, ctx := errgroup.WithContext(ctx)
	calls.Go(func() (err error) {
		board, err = f.boards.GetBoard(ctx, &pb.GetBoardRequest{StationId: station})
		return err
	})
	calls.Go(func() (err error) {
		fare, err = f.fares.GetFare(ctx, &pb.GetFareRequest{RiderId: rider, StationId: station})
		return err
	})
	if err := calls.Wait(); err != nil {
		return page{}, err
	}
	return newPage(board, fare), nil
}

// page shows every field of a board and a fare, so checking the page checks the responses.
type page struct {
	Rider      string          `json:"rider"`
	FareCents  int32           `json:"fare_cents"`
	Departures []pageDeparture `json:"departures"`
	Alerts     []pageAlert     `json:"alerts"`
}

type pageDeparture struct {
	Line          string     `json:"line"`
	Color         uint32     `json:"color"`
	DestinationID int32      `json:"destination_id"`
	Destination   string     `json:"destination"`
	Via           string     `json:"via"`
	Platform      int32      `json:"platform"`
	Expected      int64      `json:"expected"` // Unix time
	Position      [2]float64 `json:"position"`
	Occupancy     int32      `json:"occupancy"`
}

type pageAlert struct {
	ID   int32  `json:"id"`
	Text string `json:"text"`
}

func newPage(board *pb.Board, fare *pb.Fare) page {
	p := page{
		Rider:      fare.GetRiderName(),
		FareCents:  fare.GetCents(),
		Departures: make([]pageDeparture, len(board.GetRows())),
		Alerts:     make([]pageAlert, len(board.GetAlerts())),
	}
	for i, row := range board.GetRows() {
		p.Departures[i] = pageDeparture{
			Line:          row.GetLine().GetName(),
			Color:         row.GetLine().GetColor(),
			DestinationID: row.GetDestination().GetId(),
			Destination:   row.GetDestination().GetName(),
			Via:           row.GetVia(),
			Platform:      row.GetPlatform(),
			Expected:      row.GetExpected().GetSeconds(),
			Position:      [2]float64{row.GetPosition().GetLatitude(), row.GetPosition().GetLongitude()},
			Occupancy:     int32(row.GetOccupancy()),
		}
	}
	for i, alert := range board.GetAlerts() {
		p.Alerts[i] = pageAlert{ID: alert.GetId(), Text: alert.GetText()}
	}
	return p
}
