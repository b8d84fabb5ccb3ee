package health

import "time"

// The kinds of a [Symptom].
const (
	Refused  = "refused"
	Canceled = "canceled"
	Failing  = "failing"
	Slow     = "slow"
	Hung     = "hung"
	Down     = "down"
	Limit    = "limit"
	Security = "security"

	// Event only explains other symptoms.
	Event = "event"
)

// EjectionOf and the name of a node are the subject of the symptom that routing avoids that node.
const EjectionOf = "ejection of "

// Symptom mirrors mpreg.Symptom.
type Symptom struct {
	Kind     string    `json:"kind"`
	Subject  string    `json:"subject"`
	Function string    `json:"function,omitempty"`
	Locs     []string  `json:"locs,omitempty"`
	Critical bool      `json:"critical,omitempty"`
	Summary  string    `json:"summary"`
	Detail   string    `json:"detail,omitempty"`
	Cause    string    `json:"cause,omitempty"`
	Since    time.Time `json:"since,omitzero"`
}
