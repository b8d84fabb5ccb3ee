package main

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg"
)

const (
	// All tokens expire at a multiple of tokenLifetime, so that an outage of their provider can meet every holder.
	tokenLifetime = time.Minute

	// renewalTime is how long before its expiry a holder asks for a new token, as with the package oauth2.
	renewalTime = 10 * time.Second
)

type tokenFunc = func(context.Context) (string, error)

// A tokenProvider issues tokens that consist of their expiry.
type tokenProvider struct{ downForClients, downForNodes atomic.Bool }

var errProviderDown = errors.New("token-provider-down")

// source returns the token function of one holder, which caches its token until that is due for renewal.
func (*tokenProvider) source(down *atomic.Bool) tokenFunc {
	var mu sync.Mutex
	var expiry time.Time
	return func(context.Context) (string, error) {
		mu.Lock()
		defer mu.Unlock()
		if time.Until(expiry) <= renewalTime {
			if down.Load() {
				return "", errProviderDown
			}
			expiry = nextRenewal().Add(renewalTime)
		}
		return expiry.Format(time.RFC3339), nil
	}
}

// nextRenewal returns when a token that is issued now is due for renewal.
func nextRenewal() time.Time {
	return time.Now().Add(renewalTime).Truncate(tokenLifetime).Add(tokenLifetime - renewalTime)
}

func acceptUnexpired(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
	expiry, err := time.Parse(time.RFC3339, c.Token)
	if err == nil && !time.Now().Before(expiry) {
		err = errors.New("the token has expired")
	}
	return mpreg.Identity{Name: "service", Node: true, Expires: expiry}, err
}
