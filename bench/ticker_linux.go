package main

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// ticker is a kernel timer. An idle Go process rounds the sleeps of a time.Ticker up to a millisecond, which
// would batch the calls that it paces.
type ticker struct {
	timer       *os.File
	expirations [8]byte
}

func newTicker(interval time.Duration) (*ticker, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	t := &ticker{timer: os.NewFile(uintptr(fd), "timer")}
	period := unix.NsecToTimespec(int64(interval))
	if err := unix.TimerfdSettime(fd, 0, &unix.ItimerSpec{Interval: period, Value: period}, nil); err != nil {
		return nil, closedBecause(err, t)
	}
	return t, nil
}

func (t *ticker) wait() error {
	_, err := t.timer.Read(t.expirations[:])
	return err
}

// Close stops the ticker.
func (t *ticker) Close() error { return t.timer.Close() }
