//go:build !linux && !darwin

package link

// setUnsentLimit does nothing: small messages may wait behind all that the socket's buffer holds.
func setUnsentLimit(uintptr, int) {}
