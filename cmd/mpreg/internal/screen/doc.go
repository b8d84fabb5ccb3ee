// Package screen lays out text for terminals: tables that fit, pictures that are redrawn in place, and the escaping of
// text that comes from other programs.
package screen
