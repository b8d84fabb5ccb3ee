package wire_test

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// specification returns the concatenated pages of docs/protocol.
func specification(t *testing.T) string {
	t.Helper()
	pages, err := filepath.Glob("../../docs/protocol/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("no pages in docs/protocol: %v", err)
	}
	var all strings.Builder
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(text)
	}
	return all.String()
}

// TestProtocolExamples checks that every JSON message in docs/protocol is a test vector.
func TestProtocolExamples(t *testing.T) {
	sent, answered := map[string]bool{}, map[string]bool{}
	for _, file := range []string{"request.json", "cancel.json", "auth.json", "ack.json", "worker_server.json", "worker_answer.json"} {
		for _, v := range vectors[vector](t, file) {
			sent[compact(string(v.Message))] = true
		}
	}
	for _, file := range []string{
		"response.json", "item.json", "event.json", "cancel.json", "ack.json", "worker_response.json", "worker_call.json", "worker_stopping.json",
	} {
		for _, v := range vectors[vector](t, file) {
			answered[compact(string(v.Message))] = true
		}
	}
	for _, file := range []string{"pull.json", "input.json", "input_end.json"} { // either side sends them
		for _, v := range vectors[vector](t, file) {
			sent[compact(string(v.Message))] = true
			answered[compact(string(v.Message))] = true
		}
	}
	examples := 0
	for line := range strings.Lines(specification(t)) {
		line = strings.TrimSpace(line)
		if message, ok := strings.CutPrefix(line, "→ "); ok {
			examples++
			if !sent[compact(message)] {
				t.Errorf("no vector has the message %s", message)
			}
		}
		if message, ok := strings.CutPrefix(line, "← "); ok {
			examples++
			if !answered[compact(message)] {
				t.Errorf("no vector has the response %s", message)
			}
		}
	}
	if examples < 50 {
		t.Errorf("only %d examples were found", examples)
	}
}

// TestProtocolFrames does the same for the binary protocol. A "hex" block is one frame,
// "hexmessage" a batch of frames, "hexcatalog" a catalog, "hexchange" a delta, and "hexattached" a message
// with attachments.
func TestProtocolFrames(t *testing.T) {
	known := map[string]string{}
	for _, file := range []string{
		"frame_head.json", "frame_request.json", "frame_response.json", "frame_hello.json", "frame_goaway.json", "frame_others.json",
		"frame_move.json", "frame_failed.json", "frame_gossip.json",
		"frame_item.json", "frame_credit.json", "frame_renew.json", "frame_release.json", "frame_event.json", "frame_input.json",
	} {
		for _, v := range vectors[frameVector](t, file) {
			if v.Error == nil {
				known[string(v.Frame)] = v.Name
			}
		}
	}
	texts := map[string]bool{}
	for info, file := range map[string]string{"catalog": "catalog.json", "change": "delta.json", "attached": "attachment.json"} {
		for _, v := range vectors[textVector](t, file) {
			texts[info+string(v.Text)] = v.Error == nil
		}
	}
	examples := 0
	for i, block := range strings.Split(specification(t), "```hex")[1:] {
		info, lines, _ := strings.Cut(block, "\n")
		frames := [][]byte{annotated(t, lines)}
		switch info = strings.TrimSpace(info); info {
		case "message":
			frames = packed(t, frames[0])
		case "catalog", "change", "attached":
			examples++
			if !texts[info+string(frames[0])] {
				t.Errorf("block %d: no vector has the %s % x", i, info, frames[0])
			}
			continue
		}
		for _, frame := range frames {
			examples++
			if known[string(frame)] == "" {
				t.Errorf("block %d: no vector has the frame % x", i, frame)
			}
		}
	}
	if examples < 25 {
		t.Errorf("only %d examples were found", examples)
	}
}

// annotated returns the bytes of a hex block. Each line has bytes, two spaces and a note.
func annotated(t *testing.T, block string) []byte {
	var out []byte
	for line := range strings.Lines(block) {
		if strings.HasPrefix(line, "```") {
			return out
		}
		digits, note, _ := strings.Cut(line, "  ")
		data, err := hex.DecodeString(strings.ReplaceAll(digits, " ", ""))
		if err != nil || strings.TrimSpace(note) == "" {
			t.Errorf("line %q: want hex bytes followed by a note: %v", line, err)
		}
		out = append(out, data...)
	}
	return out
}

// packed splits a message into its frames.
func packed(t *testing.T, message []byte) (frames [][]byte) {
	for len(message) > 0 {
		size, n := binary.Uvarint(message)
		if n <= 0 || size > uint64(len(message)-n) {
			t.Fatalf("invalid frame length at the start of % x", message)
		}
		frames = append(frames, message[n:n+int(size)])
		message = message[n+int(size):]
	}
	return frames
}

func compact(message string) string {
	var b bytes.Buffer
	if json.Compact(&b, []byte(message)) != nil {
		return message
	}
	return b.String()
}
