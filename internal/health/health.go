// Package health defines the figures and rules on which a node and the diagnosis of its cluster must agree.
package health

import "time"

// CrashWindow is how long a crash of a worker or node counts as recent.
const CrashWindow = 10 * time.Minute
