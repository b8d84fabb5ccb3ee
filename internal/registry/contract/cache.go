package contract

import (
	"encoding/json"
	"fmt"
)

// A Cache parses and compares descriptions once per type, which all shards and replicas of a function
// usually share. It is meant to last for one listing or check, during which the descriptions must not
// change. The zero value is ready to use.
type Cache struct {
	schemas     schemaSet
	contracts   map[Type]*Contract
	differences map[match]Comparison
}

// A Type is equal for descriptions that differ at most in name and locs. It is specific to a [Cache].
type Type struct {
	signature                string
	params                   string // the IDs of their schemas
	keywords, result         int
	variadic, stream, worker bool
	detailed                 bool
}

// A match is a contract and the type of a provider.
type match struct {
	contract *Contract
	provider Type
}

// TypeOf returns the type of d.
func (c *Cache) TypeOf(d *Description) Type {
	params := make([]int, len(d.Params))
	for i, schema := range d.Params {
		params[i] = c.schemas.id(schema)
	}
	return Type{
		signature: d.Signature, params: fmt.Sprint(params), keywords: c.schemas.id(d.Keywords), result: c.schemas.id(d.Result),
		variadic: d.Variadic, stream: d.Stream, worker: d.Worker, detailed: d.Detailed,
	}
}

// FromDescription is like the function [FromDescription]. defs must be the same in each call.
func (c *Cache) FromDescription(d *Description, defs Defs) (*Contract, error) {
	t := c.TypeOf(d)
	if known := c.contracts[t]; known != nil {
		return known, nil
	}
	parsed, err := FromDescription(d, defs)
	if err != nil {
		return nil, err
	}
	if c.contracts == nil {
		c.contracts = make(map[Type]*Contract)
	}
	c.contracts[t] = parsed
	return parsed, nil
}

// Compare is like [Contract.Compare]. The result must not be modified.
func (c *Cache) Compare(want *Contract, provider *Description) Comparison {
	key := match{want, c.TypeOf(provider)}
	list, ok := c.differences[key]
	if !ok {
		if c.differences == nil {
			c.differences = make(map[match]Comparison)
		}
		list = want.Compare(provider)
		c.differences[key] = list
	}
	return list
}

// A schemaSet numbers distinct schemas from 0, in order of appearance.
type schemaSet struct {
	byText   map[string]int
	byMemory map[span]int // saves reading a schema again
}

// A span identifies the memory of a slice.
type span struct {
	start  *byte
	length int
}

// id returns the number of schema, or -1 if it is empty.
func (s *schemaSet) id(schema json.RawMessage) int {
	if len(schema) == 0 {
		return -1
	}
	memory := span{&schema[0], len(schema)}
	if id, ok := s.byMemory[memory]; ok {
		return id
	}
	if s.byText == nil {
		s.byText = make(map[string]int)
		s.byMemory = make(map[span]int)
	}
	id, ok := s.byText[string(schema)]
	if !ok {
		id = len(s.byText)
		s.byText[string(schema)] = id
	}
	s.byMemory[memory] = id
	return id
}
