package job

import "sync"

// wideRequest is the number of commands of one function above which they count as a fan-out.
const wideRequest = 8

// widths counts a request's commands by function. The counts are computed on first use.
type widths struct {
	once       sync.Once
	byFunction map[string]int
}

// IsWide reports whether the request has so many commands of a function that they amount to a fan-out. Such commands
// wait in [FanOutQueues] when the function is busy.
func (j *Job) IsWide(function string) bool {
	commands := j.Request.Commands
	if j.hasFewParallelCommands() {
		return false
	}
	w := &j.widths
	w.once.Do(func() {
		w.byFunction = make(map[string]int)
		for i := range commands {
			w.byFunction[commands[i].Function]++
		}
	})
	return w.byFunction[function] > wideRequest
}

// hasFewParallelCommands reports whether only a few commands can run at once. Each level of the graph has at least one
// command, so only those beyond that number can have a concurrent one.
func (j *Job) hasFewParallelCommands() bool {
	return len(j.Request.Commands)-j.Plan.Levels < wideRequest
}

// mayRunManyCalls reports whether the request has many parallel commands, or a fan-out.
func (j *Job) mayRunManyCalls() bool {
	for i := range j.Request.Commands {
		if j.Request.Commands[i].FansOut() {
			return true
		}
	}
	return !j.hasFewParallelCommands()
}
