package config

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/health"
)

const (
	// certificatePoll is how often a node looks at its certificates. A handshake reloads them too, but there may be
	// none for weeks.
	certificatePoll = 2 * time.Second

	// reminderInterval is how often the same certificate is logged in the same state.
	reminderInterval = 24 * time.Hour
)

// WatchCertificates logs the certificates that are due or have expired, until ctx is done. It passes them to observe
// at each check, whether or not they have changed.
func (o *CommonOptions) WatchCertificates(ctx context.Context, log *slog.Logger, observe func(health.Certificates)) {
	ticker := time.NewTicker(certificatePoll)
	defer ticker.Stop()
	logged := make(reminders)
	for {
		current := o.Certificates(log)
		observe(current)
		for _, use := range slices.Sorted(maps.Keys(current)) {
			logged.remind(log, use, current[use], time.Now())
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// reminders holds the latest log record about each use of a certificate.
type reminders map[string]reminder

type reminder struct {
	at      time.Time
	expires time.Time
	expired bool
}

func (r reminders) remind(log *slog.Logger, use string, v health.Validity, now time.Time) {
	expired := !now.Before(v.Expires)
	last := r[use]
	repeated := last.expires.Equal(v.Expires) && last.expired == expired && now.Sub(last.at) < reminderInterval
	if now.Before(v.Due) || repeated {
		return
	}
	r[use] = reminder{at: now, expires: v.Expires, expired: expired}
	if expired {
		log.Error("TLS certificate has expired; new connections fail until it is renewed", "certificate", use, "expires", v.Expires)
	} else {
		log.Warn("TLS certificate expires soon; renew it", "certificate", use, "expires", v.Expires)
	}
}
