//go:build race

package link

// raceDetector reports whether the race detector is enabled; see [conn.writePair].
const raceDetector = true
