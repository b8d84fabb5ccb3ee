package config_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/atomicfile"
	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/health"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestWatchCertificates(t *testing.T) {
	const (
		due     = "WARN TLS certificate expires soon; renew it certificate=ca expires="
		expired = "ERROR TLS certificate has expired; new connections fail until it is renewed certificate=ca expires="
	)
	synctest.Test(t, func(t *testing.T) {
		file := testkit.NewCA(t).File // valid for an hour before and after
		apply, err := config.WithTLSFiles("", "", file, "")
		testkit.Must(t, err)
		var options config.CommonOptions
		apply(&options)
		log := new(testkit.Journal)
		watch := func() (stop func()) {
			ctx, cancel := context.WithCancel(t.Context())
			go options.WatchCertificates(ctx, log.Logger(), func(health.Certificates) {})
			return cancel
		}
		expect := func(after time.Duration, want ...string) {
			t.Helper()
			testkit.Pass(after)
			synctest.Wait()
			if diff := cmp.Diff(want, log.Take()); diff != "" {
				t.Errorf("at %v (-want +got):\n%s", time.Now().UTC(), diff)
			}
		}
		const first, second = "2000-01-01 01:00:00 +0000 UTC", "2000-01-02 02:00:00 +0000 UTC"
		stop := watch()
		expect(47 * time.Minute)
		expect(time.Minute, due+first)
		expect(11 * time.Minute)
		expect(time.Minute, expired+first)
		expect(23 * time.Hour)
		expect(time.Hour, expired+first)

		stop()
		defer watch()()
		expect(0, expired+first) // at the start

		testkit.Must(t, atomicfile.Rename(testkit.NewCA(t).File, file))
		expect(47 * time.Minute)
		expect(time.Minute, due+second)
	})
}
