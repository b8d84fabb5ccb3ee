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
	CriticalErrorShare = health.CriticalErrorShare

	// repeatedErrors with one cause are expected to recur.
	repeatedErrors = 5

	// A few errors that a function returns are normal. They make a problem only beyond ApplicationErrorShare of its calls and
	// applicationErrorMargin more, because a sample may have few calls.
	ApplicationErrorShare  = health.ApplicationErrorShare
	applicationErrorMargin = 3

	// With fewer than slowCalls calls, which can be slow by chance, a node must be slowMarginOfFew slower than the others.
	slowCalls       = 3
	slowMarginOfFew = time.Second

	// A worker or node is in a crash loop if it has crashed CrashLoopCrashes times within CrashLoopWindow.
	CrashLoopCrashes = 3
	CrashLoopWindow  = health.CrashWindow
	// It is repaired once it has been running for repairedAfter.
	repairedAfter = time.Minute

	// CertificateWarning is how long before its expiry a certificate becomes a problem.
	CertificateWarning = health.CertificateWarning

	// RecentFor is how long a function's latest error is listed. A function may be called less often than it is sampled.
	RecentFor = 5 * time.Minute
)
