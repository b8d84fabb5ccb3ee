package cluster

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/wire"
)

func TestDialThatLostToThePeersOwnIsNoWarning(t *testing.T) {
	for reason, wantWarning := range map[string]bool{goawayMessages[wire.GoawayDuplicate]: false, "overloaded": true} {
		var log strings.Builder
		dl := &dialer{node: &nodestate.State{Log: slog.New(slog.NewTextHandler(&log, nil))}, table: new(memberTable)}
		err := fmt.Errorf("handshake: %w", &link.CloseError{Reason: reason, Remote: true})
		dl.logDialFailure(gossip.Dial{Seed: "ws://a"}, "ws://a", err)
		if got := strings.Contains(log.String(), "level=WARN"); got != wantWarning {
			t.Errorf("a link that was closed with %q: logged %q, want a warning: %v", reason, log.String(), wantWarning)
		}
	}
}
