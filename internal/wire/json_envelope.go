package wire

import (
	"bytes"
	"unicode/utf8"

	"github.com/mpreg/mpreg/internal/jsontext"
)

// Envelope holds the fields needed to dispatch a JSON message: its role and request ID.
type Envelope struct {
	Role string `json:"role"`
	U    string `json:"u"`
}

func (e *Envelope) check(b *fieldChecker) {
	b.chars("role", e.Role, MaxName)
	b.atMost("u", len(e.U), MaxID, "bytes")
}

// DecodeEnvelope decodes a message's envelope. Unlike Sniff, it verifies that the whole
// message is a JSON object. Both fields are optional. Errors are of type *rpcerr.Error.
func DecodeEnvelope(data []byte) (Envelope, error) {
	h, err := decodeAndValidate[Envelope](data)
	if err != nil {
		return Envelope{}, err
	}
	return *h, nil
}

// Sniff scans a JSON message for "role" and "u" and stops once it has both. Legacy clients
// wrap the request in an "rpc" field, whose "u" is used if there is none at the top level.
// For duplicate keys the first wins.
//
// Sniff does not validate the message and allocates only the strings that it returns. For
// truncated or malformed input it returns what it has found so far, so that the error
// response can still identify the request.
func Sniff(data []byte) Envelope {
	if HasAttachments(data) {
		data = data[min(attachmentPrefix, len(data)):]
	}
	i := jsontext.SkipSpace(data, 0)
	if i == len(data) || data[i] != '{' {
		return Envelope{}
	}
	s := sniffer{data: data}
	for i < len(data) && (s.role == "" || s.u == "") {
		switch data[i] {
		case '{', '[':
			s.depth++
		case '}', ']':
			s.depth--
			if s.depth == 0 {
				return s.envelope()
			}
			if s.depth < s.wrapperDepth {
				s.wrapperDepth = 0
			}
		case '"':
			if i = s.scanString(i); i < 0 {
				return s.envelope()
			}
			continue
		}
		i++
	}
	return s.envelope()
}

// sniffer holds the state of Sniff.
type sniffer struct {
	data         []byte
	depth        int
	wrapperDepth int // depth of the legacy "rpc" wrapper, or 0 outside it

	role, u, wrappedU string
}

func (s *sniffer) envelope() Envelope {
	if s.u == "" {
		s.u = s.wrappedU
	}
	return Envelope{s.role, s.u}
}

// scanString skips the string at i and, if it is an envelope key, records its value. It
// returns the index at which to continue, or -1 to stop.
func (s *sniffer) scanString(i int) int {
	end := stringEnd(s.data, i)
	inEnvelope := s.depth == 1 || s.depth == s.wrapperDepth
	if end < 0 || !inEnvelope {
		return end
	}
	value := jsontext.SkipSpace(s.data, end)
	if value == len(s.data) || s.data[value] != ':' {
		return end
	}
	if value = jsontext.SkipSpace(s.data, value+1); value == len(s.data) {
		return -1
	}
	key := s.data[i+1 : end-1]
	if bytes.IndexByte(key, '\\') >= 0 {
		key = []byte(unquote(s.data[i:end]))
	}
	topLevel := s.depth == 1
	if s.data[value] != '"' {
		if topLevel && s.data[value] == '{' && string(key) == "rpc" {
			s.wrapperDepth = s.depth + 1
		}
		return value
	}
	if end = stringEnd(s.data, value); end < 0 {
		return -1
	}
	switch {
	case topLevel && s.role == "" && string(key) == "role":
		s.role = unquoteRole(s.data[value:end])
	case topLevel && s.u == "" && string(key) == "u":
		s.u = unquote(s.data[value:end])
	case !topLevel && s.wrappedU == "" && string(key) == "u":
		s.wrappedU = unquote(s.data[value:end])
	}
	return end
}

// stringEnd returns the index after the closing quote of the string that
// starts at data[start], or -1.
func stringEnd(data []byte, start int) int {
	for i := start + 1; i < len(data); {
		quote := bytes.IndexByte(data[i:], '"')
		if quote < 0 {
			return -1
		}
		quote += i
		escapes := 0
		for quote-escapes > i && data[quote-escapes-1] == '\\' {
			escapes++
		}
		if escapes%2 == 0 {
			return quote + 1
		}
		i = quote + 1
	}
	return -1
}

// unquoteRole is like unquote but does not allocate for known roles.
func unquoteRole(quoted []byte) string {
	text := quoted[1 : len(quoted)-1]
	for _, role := range [...]string{RoleRequest, roleResponse, RoleCancel, RoleAck, roleItem, roleEvent, RoleAuth, RoleInternalAnswer, RoleInput, RolePull} {
		if string(text) == role {
			return role
		}
	}
	return unquote(quoted)
}

// unquote decodes a JSON string, or returns "" if it is malformed.
func unquote(quoted []byte) string {
	text := quoted[1 : len(quoted)-1]
	if bytes.IndexByte(text, '\\') < 0 && utf8.Valid(text) {
		return string(text)
	}
	if jsontext.SkipString(quoted, 0) != len(quoted) {
		return ""
	}
	return jsontext.Unquote(quoted)
}

// Roles of JSON messages.
const (
	RoleRequest  = "rpc"
	roleResponse = "rpc-response"
	RoleCancel   = "cancel"
	RoleAuth     = "auth"
	RoleMoved    = "moved"
	RoleStayed   = "stayed"
	roleItem     = "rpc-item"
	RoleAck      = "ack"
	roleEvent    = "rpc-event"
)
