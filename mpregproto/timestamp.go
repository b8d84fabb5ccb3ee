package mpregproto

import (
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// Most services have timestamps, and protojson takes longer for one than the codecs take for ten other fields. It
// still handles, or rejects, whatever these functions leave.

// formatTimestamp returns the text of m if it is a valid Timestamp.
func formatTimestamp(m protoreflect.Message) (text string, ok bool) {
	ts, ok := m.Interface().(*timestamppb.Timestamp)
	if !ok || !ts.IsValid() {
		return "", false
	}
	var scratch [len(time.RFC3339Nano)]byte
	out := ts.AsTime().AppendFormat(scratch[:0], time.RFC3339Nano)
	out = out[:len(out)-len("Z")]
	const beforeFraction = len("2006-01-02T15:04:05.")
	for len(out) > beforeFraction && (len(out)-beforeFraction)%3 != 0 { // a fraction has 3, 6 or 9 digits
		out = append(out, '0')
	}
	return string(append(out, 'Z')), true
}

// parseTimestamp sets m and reports true if it is a Timestamp, and tree is a valid one in UTC.
func parseTimestamp(m protoreflect.Message, tree any) bool {
	ts, ok := m.Interface().(*timestamppb.Timestamp)
	text, _ := tree.(string)
	if !ok || len(text) > len("2006-01-02T15:04:05.999999999Z") || !strings.HasSuffix(text, "Z") {
		return false
	}
	at, err := time.Parse(time.RFC3339Nano, text)
	if err != nil || at.Year() < 1 {
		return false
	}
	ts.Seconds = at.Unix()
	ts.Nanos = int32(at.Nanosecond())
	return true
}
