package wire

import (
	"fmt"
	"strconv"
	"strings"
)

// movePrefix begins the subprotocol of a [Mobility]. A node never selects it.
const movePrefix = "mpreg.move."

// Mobility is what a client that follows [Move] messages says about itself in its opening handshake.
type Mobility struct {
	URLs      int    // how many it is configured with, or 0 if it has dialed a referral
	Home      string // from the last Move that had one
	Condition string // from the Move that this connection follows, if any
}

// Subprotocol returns the subprotocol that carries m.
func (m Mobility) Subprotocol() string {
	return fmt.Sprintf("%s%d.%s.%s", movePrefix, m.URLs, m.Home, m.Condition)
}

// FindMobility returns the first valid Mobility among the subprotocols that a client offers.
func FindMobility(subprotocols []string) (m Mobility, ok bool) {
	for _, name := range subprotocols {
		rest, found := strings.CutPrefix(name, movePrefix)
		fields := strings.SplitN(rest, ".", 4) // a later version may add more
		if urls, err := strconv.Atoi(fields[0]); found && len(fields) >= 3 && err == nil {
			return Mobility{URLs: urls, Home: fields[1], Condition: fields[2]}, true
		}
	}
	return Mobility{}, false
}

// Move asks a client to look for a better node, or only tells it its home. Its strings mean something only to nodes, and
// consist of the characters of base64url.
type Move struct {
	Home      string // replaces the client's, unless it is empty
	Condition string // what the next node must meet, or else it rejects the handshake
	Dials     int    // the most to make, to configured URLs
	Referrals int    // the most to make after those, to URLs from OTHERS
}
