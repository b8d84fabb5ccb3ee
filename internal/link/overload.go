package link

import "time"

// If a link is offered more than it can carry, serving messages in order of arrival starts each just before its deadline,
// and almost none arrives. So once a message has been lost while it waited, the link counts as overloaded:
//
//   - A message that has used up a part of its time is late. Late messages wait for the others, and the newest goes first.
//   - Large messages of a similar size are written one after another, because interleaving would make all of them late.
//
// Nothing is dropped before its deadline, so a link that recovers still sends everything.

// lateDivisor is the part of its time after which a waiting message is late. The rest is for writing it, and for the network.
const lateDivisor = 4

// overload tracks whether a link is overloaded. The zero value says that it is not.
type overload struct{ until time.Time }

// isLate reports whether t has used up the part of its time that it may wait.
func (t *transfer) isLate(now time.Time) bool {
	return !t.began.IsZero() && now.Sub(t.began) > t.deadline.Sub(t.began)/lateDivisor
}

// noteLoss records that the message of t will not be written. The overload lasts as long as that has waited.
func (o *overload) noteLoss(t *transfer) {
	now := time.Now()
	if until := now.Add(now.Sub(t.began)); t.isLate(now) && until.After(o.until) {
		o.until = until
	}
}

func (o *overload) active() bool {
	if !o.until.IsZero() && !time.Now().Before(o.until) {
		o.until = time.Time{} // spares later writes the clock
	}
	return !o.until.IsZero()
}

// deferLate gives the turn to a transfer that is in time or has begun, if there is one.
func (o *overload) deferLate(r *rotation) {
	if !o.active() {
		return
	}
	now := time.Now()
	for t := r.skipLate(); t != nil && !t.late && !t.hasLane() && t.isLate(now); t = r.skipLate() {
		t.unlist()
		r.pushLate(t)
	}
}
