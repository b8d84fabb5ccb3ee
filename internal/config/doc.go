// Package config loads, validates and completes the settings of nodes and clients.
//
// [Config] holds the plain settings, which [FromEnv] reads from the environment and from .env.
// [CommonOptions] and [ServerOptions] hold what functional options set, including credentials.
// [Resolve] validates both, checks that the requested protections are in effect, and applies the
// defaults. The package also checks node URLs and web origins.
//
// Resolved settings are read-only and safe for concurrent use. Credential files are reloaded when
// they change.
package config
