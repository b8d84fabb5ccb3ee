package sockerr

import (
	"net"
	"syscall"
)

// FailFastDialer returns a dialer that reports a refused connection promptly.
//
// Windows treats a refusal like a lost packet, and retransmits its SYN every half second. It reports the refusal only
// after about 2 s, so a dial with that timeout could not tell a crashed process from a partition. This dialer allows one
// retransmission. It therefore also gives up on a silent host after about 3 s, and suits only shorter timeouts.
func FailFastDialer() *net.Dialer {
	return &net.Dialer{Control: func(_, _ string, socket syscall.RawConn) error {
		return socket.Control(limitRetransmissions)
	}}
}

// limitRetransmissions sets the option that package net sets only for loopback addresses.
func limitRetransmissions(socket uintptr) {
	const sioTCPInitialRTO = syscall.IOC_IN | syscall.IOC_VENDOR | 17
	parameters := [4]byte{ // a TCP_INITIAL_RTO_PARAMETERS
		0xff, 0xff, // Rtt: the system's setting
		1, // MaxSynRetransmissions
	}
	var returned uint32
	// If the system lacks the option, the dial still works.
	_ = syscall.WSAIoctl(syscall.Handle(socket), sioTCPInitialRTO, &parameters[0], uint32(len(parameters)), nil, 0, &returned, nil, 0)
}
