//go:build unix

package link_test

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"encoding/hex"
	"net"
	"regexp"
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg/internal/link"
)

// TLS content types. RFC 8446, section 5.1.
const (
	alertRecord     = 21
	handshakeRecord = 22
	dataRecord      = 23
)

// tlsPeer is a TLS 1.3 websocket client that encrypts its own records, because crypto/tls
// cannot be told to update its keys or to split and join records.
type tlsPeer struct {
	*tls.Conn // for reading
	t         *testing.T
	ws        *websocket.Conn
	secret    []byte
	sequence  uint64
}

func newTLSPeer(t *testing.T, h *host) (server *link.Link, p *tlsPeer) {
	t.Helper()
	var keys bytes.Buffer
	cfg := h.tls.Clone()
	cfg.KeyLogWriter = &keys
	c, err := tls.Dial("tcp", strings.TrimPrefix(h.url, "wss://"), cfg)
	check(t, err)
	t.Cleanup(func() { _ = c.NetConn().Close() })
	if c.ConnectionState().CipherSuite != tls.TLS_AES_128_GCM_SHA256 {
		t.Skip("this machine does not prefer AES-GCM")
	}
	p = &tlsPeer{Conn: c, t: t}
	p.secret, err = hex.DecodeString(regexp.MustCompile(`CLIENT_TRAFFIC_SECRET_0 \w+ (\w+)`).FindStringSubmatch(keys.String())[1])
	check(t, err)
	dialer := websocket.Dialer{NetDialTLSContext: func(context.Context, string, string) (net.Conn, error) { return p, nil }}
	p.ws, _, err = dialer.DialContext(t.Context(), h.url, nil)
	check(t, err)
	server = <-h.links
	t.Cleanup(func() { server.Abort(nil) })
	return server, p
}

// derive is HKDF-Expand-Label of the current secret. RFC 8446, section 7.1.
func (p *tlsPeer) derive(label string, size int) []byte {
	label = "tls13 " + label
	key, err := hkdf.Expand(sha256.New, p.secret, string([]byte{0, byte(size), byte(len(label))})+label+"\x00", size)
	check(p.t, err)
	return key
}

// record encrypts the next record.
func (p *tlsPeer) record(contentType byte, content ...byte) []byte {
	block, err := aes.NewCipher(p.derive("key", 16))
	check(p.t, err)
	aead, err := cipher.NewGCM(block)
	check(p.t, err)
	nonce := p.derive("iv", 12)
	binary.BigEndian.PutUint64(nonce[4:], binary.BigEndian.Uint64(nonce[4:])^p.sequence)
	p.sequence++
	header := binary.BigEndian.AppendUint16([]byte{dataRecord, 3, 3}, uint16(len(content)+1+aead.Overhead()))
	return aead.Seal(bytes.Clone(header), nonce, append(bytes.Clone(content), contentType), header)
}

// message returns a record with a short text message, masked with zeros.
func (p *tlsPeer) message(text string) []byte {
	return p.record(dataRecord, append([]byte{0x81, 0x80 | byte(len(text)), 0, 0, 0, 0}, text...)...)
}

// keyUpdate returns a record that switches to the next key, and asks the link to do the same.
func (p *tlsPeer) keyUpdate() []byte {
	record := p.record(handshakeRecord, 24, 0, 0, 1, 1)
	p.secret, p.sequence = p.derive("traffic upd", sha256.Size), 0
	return record
}

// send writes records in one system call.
func (p *tlsPeer) send(records ...[]byte) error {
	_, err := p.NetConn().Write(bytes.Join(records, nil))
	return err
}

func (p *tlsPeer) Write(data []byte) (int, error) {
	return len(data), p.send(p.record(dataRecord, data...))
}

// expect reads a message.
func (p *tlsPeer) expect(want string) {
	p.t.Helper()
	if _, got, err := p.ws.ReadMessage(); err != nil || string(got) != want {
		p.t.Fatalf("got %.40q, %v; want %.40q", got, err, want)
	}
}
