// Package config loads, validates and completes a node's settings.
package config
