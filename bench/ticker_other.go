//go:build !linux

package main

import "time"

type ticker struct{ timer *time.Ticker }

func newTicker(interval time.Duration) (*ticker, error) {
	return &ticker{time.NewTicker(interval)}, nil
}

func (t *ticker) wait() error {
	<-t.timer.C
	return nil
}

// Close stops the ticker.
func (t *ticker) Close() error {
	t.timer.Stop()
	return nil
}
