package diagnosis

import (
	"time"

	"github.com/mpreg/mpreg/internal/health"
)

// The thresholds of the rules. A test of dashboards/alerts.yml checks that the alerts use the same.
const (
	// RateWindow is the time that rates cover, so that a function that is rarely called stays listed between calls.
	// The web UI measures its own over the same time.
	RateWindow = 10 * time.Second

	// ErrorShare is the share of calls that must fail, time out or be rejected to make a problem.
	ErrorShare = 0.01
	// CriticalErrorShare makes such a problem critical.
	CriticalErrorShare = 0.25

	// A shard or node is slow if its median is SlowFactor times that of a typical one, and SlowMargin more.
	// The factor is two buckets of the latency histogram.
	SlowFactor = 4
	SlowMargin = 50 * time.Millisecond
	// With fewer than SlowCalls calls, which can be slow by chance, the margin is SlowMarginOfFew.
	SlowCalls       = 3
	SlowMarginOfFew = time.Second

	// A call may be hung if it has run for HungAfter, and HungFactor times as long as the function's median.
	HungAfter  = 5 * time.Second
	HungFactor = 10

	// A worker or node is in a crash loop if it has crashed CrashLoopCrashes times within CrashLoopWindow.
	CrashLoopCrashes = 3
	CrashLoopWindow  = health.CrashWindow

	// CertificateWarning is how long before its expiry a certificate becomes a problem.
	CertificateWarning = health.CertificateWarning

	// RecentFor is how long a function's latest error is listed. A function may be called less often than it is sampled.
	RecentFor = 5 * time.Minute
)
