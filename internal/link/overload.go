package link

import "time"

// This file changes the order of waiting messages when a link is given more than it can carry. In order of arrival,
// each message would then start just before its deadline, and almost none would arrive in time.
//
// A message is late once it has waited for more than a quarter of the time that it had until its deadline. A message
// without a deadline is never late. When a late message is lost, meaning that it is withdrawn or its sender gives up,
// the link counts as overloaded for as long as that message had waited. Two rules apply during an overload:
//
//   - Late messages wait until no other message in their rotation does, and the one most recently found late goes
//     first; see deferLate.
//   - Large messages of a similar size are written one after another, because interleaving would make all of them late;
//     see [scheduler.openLane].
//
// For example, a message with 8 s until its deadline is late after 2 s. If it expires unwritten, the rules apply for
// the next 8 s. They do not affect messages in the scheduler's control and prompt classes. They only reorder messages
// and drop none, so a link that recovers still sends everything.

// lateDivisor defines lateness: a message may wait for 1/lateDivisor of its time. The remaining time is for writing the
// message, and for the network.
const lateDivisor = 4

// overload tracks whether a link is overloaded. The zero value means that the link is not.
type overload struct {
	until time.Time // when the overload ends
}

// isLate reports whether t has a deadline, and has used up the part of its time that it may wait.
func (t *transfer) isLate(now time.Time) bool {
	return !t.began.IsZero() && now.Sub(t.began) > t.deadline.Sub(t.began)/lateDivisor
}

// noteLoss records that the message of t will not be written. If the message is late, this starts or extends an
// overload.
func (o *overload) noteLoss(t *transfer) {
	now := time.Now()
	waited := now.Sub(t.began)
	until := now.Add(waited)
	if t.isLate(now) && until.After(o.until) {
		o.until = until
	}
}

// active reports whether the link is overloaded now.
func (o *overload) active() bool {
	if !o.until.IsZero() && !time.Now().Before(o.until) {
		o.until = time.Time{} // so that later calls need not read the clock
	}
	return !o.until.IsZero()
}

// deferLate, during an overload, moves late transfers from the front of r to r's list of late transfers. It stops at a
// transfer that is in time, or whose large frame already has a lane and so counts as begun.
func (o *overload) deferLate(r *rotation) {
	if !o.active() {
		return
	}
	now := time.Now()
	for {
		t := r.skipLate()
		if t == nil || t.late { // r is empty, or only the list of late transfers remains
			return
		}
		if t.hasLane() || !t.isLate(now) {
			return
		}
		t.unlist()
		r.pushLate(t)
	}
}
