package conformance_test

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg/internal/testkit"
)

func indefiniteLengths(c *cell) {
	send := c.attachCBOR
	if c.caller.name == "http" {
		send = c.postCBOR
	}
	// {_ "name": (_ "A", "da"), "age": 36}
	c.wantJSON(send("greet", []byte("\xbf\x64name\x7f\x61A\x62da\xff\x63age\x18\x24\xff")), "Ada is 36")
	// [_ [_ ], [1, [_ 2]], {_ }]
	c.wantJSON(send("identity", []byte("\x9f\x9f\xff\x82\x01\x9f\x02\xff\xbf\xff\xff")), json.RawMessage(`[[],[1,[2]],{}]`))
}

// postCBOR calls fun over HTTP with one argument in CBOR, and returns the body of the response.
func (c *cell) postCBOR(fun string, arg []byte) json.RawMessage {
	h := newHTTPCaller(c.T, c.endpoint(callerToken))
	args := slices.Concat([]byte{0x9f}, arg, []byte{0xff}) // the list of arguments has no length either
	req, err := http.NewRequestWithContext(c.ctx, http.MethodPost, h.url+"/call/"+fun, bytes.NewReader(args))
	testkit.Must(c, err)
	req.Header.Set("Content-Type", "application/cbor")
	req.Header.Set("Accept", "application/json")
	resp, err := h.do(req)
	testkit.Must(c, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	testkit.Must(c, err)
	return body
}

// attachCBOR calls fun over a websocket with one argument in an attachment, and returns the result.
func (c *cell) attachCBOR(fun string, arg []byte) json.RawMessage {
	e := c.endpoint(callerToken)
	dialer := websocket.Dialer{TLSClientConfig: e.tls, Subprotocols: []string{"mpreg", "mpreg.cbor"}}
	conn, _, err := dialer.DialContext(c.ctx, e.urls[0], http.Header{"Authorization": {"Bearer " + e.token}})
	testkit.Must(c, err)
	defer conn.Close()
	text := fmt.Appendf(nil, `{"role":"rpc","u":"1","accept":"json","cmds":[%s],"cbor":[["/cmds/0/args/0",%d]]}`,
		encode(step(fun, fun, nil)), len(arg))
	head := binary.BigEndian.AppendUint32([]byte{0}, uint32(len(text)))
	testkit.Must(c, conn.WriteMessage(websocket.BinaryMessage, slices.Concat(head, text, arg)))
	testkit.Must(c, conn.SetReadDeadline(time.Now().Add(testkit.Patience)))
	var got response
	testkit.Must(c, conn.ReadJSON(&got))
	c.wantJSON(got.Err, nil)
	return got.Results[fun]
}
