// Package endpoint parses and checks node URLs and web origins.
package endpoint
