// Package schema describes a JSON Schema in words, for mpreg describe.
package schema
