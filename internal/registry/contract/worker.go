package contract

import "fmt"

// parseWorker adjusts s to the conventions of a worker's function: several parameters may be optional, and
// keyword arguments are not tied to the last one.
func (s *signature) parseWorker(d *Description, defs Defs) (err error) {
	for s.minArgs > 0 && s.params[s.minArgs-1].Default != nil {
		s.minArgs--
	}
	if !s.keywords {
		return nil
	}
	s.keywords = false
	if s.named, err = parseSchema(d.Keywords, defs); err != nil {
		return fmt.Errorf("invalid schema for the keyword arguments: %w", err)
	}
	return nil
}

// inputMark is in the schema of a worker's parameter that takes an input stream; see route.InputMark.
const (
	inputMark  = "x-input"
	inputBytes = "bytes"
)

// workerParam returns a worker's parameter with the schema s. An input stream gets the form that it has in Go.
func workerParam(s *schema) param {
	if s.input == inputBytes {
		chunk := &schema{Type: typeNames{"string", "null"}, Encoding: "base64"}
		s = &schema{Type: typeNames{"array"}, Items: chunk, Title: s.Title, Default: s.Default, input: s.input, reader: true}
	}
	s.stream = s.input != ""
	return param{schema: s, noStream: !s.stream && !s.opaque()}
}

// compareNamed compares the keyword arguments of two workers' functions.
func (c *Contract) compareNamed(p *signature) []Difference {
	if !p.worker {
		return nil
	}
	sent, taken := new(schema), &schema{Additional: &schema{never: true}}
	if c.named != nil {
		sent = c.named
	}
	if p.named != nil {
		taken = p.named
	}
	positional := make(map[string]bool) // compareParams reports on their types
	for _, param := range c.params {
		positional[param.Title] = true
	}
	cmp := comparison{saved: true, argument: true}
	for _, name := range sent.keys() {
		switch own, ok := taken.Properties[name]; {
		case !ok && !taken.isMap():
			cmp.reportf("kwargs."+name, "callers may send this keyword argument, but the function does not have it")
		case ok && !positional[name]:
			cmp.compare("kwargs."+name, sent.Properties[name], own, false)
		}
	}
	for _, name := range taken.Required {
		if !sent.requires(name) {
			cmp.reportf("kwargs."+name, "the function requires this keyword argument, but callers may omit it")
		}
	}
	return cmp.differences
}
