package conformance_test

import "encoding/json"

func standardTags(c *cell) {
	send := c.attachCBOR
	if c.caller.name == "http" {
		send = c.postCBOR
	}
	for item, want := range map[string]string{
		"\xc5\x82\x20\x03": `1.5`,
		"\xd8\x28\x82\x82\x02\x02\x84\x05\x06\x07\x08":     `[[5,6],[7,8]]`,
		"\xd9\x04\x10\x82\x82\x02\x02\x84\x05\x07\x06\x08": `[[5,6],[7,8]]`,
	} {
		c.wantJSON(send("identity", []byte(item)), json.RawMessage(want))
	}
}
