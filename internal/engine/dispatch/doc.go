// Package dispatch runs one command: it routes the command, calls or forwards it, and retries, hedges or waits. The
// package reaches the command's graph only through [Owner] and [Graph].
//
// # Vocabulary
//
//   - A task runs one command, or one element (call) of a fan-out. It is a state machine that one goroutine at a time
//     advances. That goroutine is the task's carrier.
//   - A dispatch is one try to run the command with one set of resolved inputs. The type call describes it. A command
//     of a graph is dispatched again after waiting for capacity, or after a lost input was recomputed.
//   - An attempt is the part of a dispatch that goes to one target. Each retry is a new attempt.
//   - A flight is a remote attempt for which no goroutine waits.
//   - A race runs attempts on goroutines of their own, so that they can be hedged or abandoned.
//   - A chain is a leader and its followers: consecutive commands that travel to one node together.
//   - The coordinator is the node that the caller contacted. There, a call has zero hops.
//
// # Rules
//
// A command that may have run is retried only if its function is idempotent, has sent no stream item, and has not begun
// to read an input stream. A command that was reported as not executed never starts afterwards.
//
// During a flight the task is suspended. The response resumes it, usually on the read goroutine of the other node's
// link. Three rules follow:
//
//   - The goroutine that suspends a task must not touch the task or its request again. Another goroutine may already
//     have finished and recycled them.
//   - A borrowed goroutine, such as a read goroutine, has other work. Before a step that may block, or that calls
//     application code not known to be fast, the task moves to a pooled goroutine; see Task.mayBlock. Code that blocks
//     nonetheless hands off the read loop, or loses it to the link's watchdog.
//   - A flight does not normally watch its context. Code that cancels a request, a graph or a fan-out must call
//     [Request.CancelFlights].
//
// # Reading order
//
// Start with task.go and steps.go, which hold the state machine. Then read call.go, attempt.go and flight.go for a
// successful call, and retry.go, history.go and wait.go for a failed one. Each other file adds one feature.
package dispatch
