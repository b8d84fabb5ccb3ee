package wire

import (
	"fmt"
	"slices"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// Version 2 of the binary protocol is version 1 with all of its optional features. The previous release speaks version 1,
// and lists those features. So a HELLO has both versions and the features, and either suffices in the HELLO of a peer.
const (
	versionWithFeatures = 1
	currentVersion      = 2

	// previousRelease is the last release that shares a cluster with the peers that this one rejects.
	previousRelease = "5c0cf2b5"
)

// These are what every client and node lists in its HELLO. They must not be modified.
var (
	Versions       = []int{versionWithFeatures, currentVersion}
	ClientFeatures = []string{"tags", "window", "packed"}
	NodeFeatures   = slices.Concat(requiredOfNodes, []string{"mutual"})
)

// requiredOfNodes lacks "mutual", which a node of the previous release lists only for other nodes. The credentials of a
// dialed node are checked regardless.
var requiredOfNodes = slices.Concat(ClientFeatures, []string{"input", "chain", "authorized-chain", "resend", "via"})

// IsOutdated reports whether the sender of h, which may be nil, runs the previous release.
func (h *Hello) IsOutdated() bool { return h != nil && !slices.Contains(h.Versions, currentVersion) }

// CheckVersion returns an error unless the sender of h speaks the same protocol as this process. Both ends may log
// the error, so it names the side to upgrade.
func (h *Hello) CheckVersion() *rpcerr.Error {
	if slices.Contains(h.Versions, currentVersion) {
		return nil
	}
	sender, required, remedy := "the client", ClientFeatures, ", or implement protocol version 2 if you wrote it"
	if h.Node != "" {
		sender, required, remedy = fmt.Sprintf("node %q", h.Name), requiredOfNodes, ""
	}
	if !slices.Contains(h.Versions, versionWithFeatures) {
		return versionError("no common protocol version: %s supports %v, and its peer only %v; upgrade that peer, one release at a time",
			sender, h.Versions, Versions)
	}
	for _, feature := range required {
		if !slices.Contains(h.Features, feature) {
			return versionError("%s runs a release of mpreg that is too old (it lacks the feature %q): upgrade it through %s%s; see docs/UPGRADING.md",
				sender, feature, previousRelease, remedy)
		}
	}
	return nil
}

const reasonVersion = "version"

func versionError(format string, args ...any) *rpcerr.Error {
	return rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedNo, format, args...).WithDetail(rpcerr.DetailReason, reasonVersion)
}

// IsVersionError reports whether err comes from [Hello.CheckVersion], at either end of a link.
func IsVersionError(err error) bool {
	e, ok := rpcerr.Find(err)
	return ok && e.Details[rpcerr.DetailReason] == reasonVersion
}
