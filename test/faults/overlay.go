package main

import (
	"context"
	_ "embed" // for switchSource
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
)

//go:embed faultswitch/switch.go
var switchSource []byte

// switchDir is the directory of package faultswitch in the module under test. It exists only in the overlay.
const switchDir = "faultswitch"

// writeOverlay compiles faults into copies of the sources. It sets c.goflags, with which the go command reads those
// copies in place of the working tree.
func (c *campaign) writeOverlay(ctx context.Context, sources []source) (faults []*fault, err error) {
	files := map[string][]byte{switchDir + "/switch.go": switchSource}
	for _, s := range sources {
		text, err := os.ReadFile(c.module.absolute(s.name))
		if err != nil {
			return nil, err
		}
		if text, faults, err = rewrite(s, text, c.module.Path+"/"+switchDir, faults); err != nil {
			return nil, err
		}
		if text != nil {
			files[s.name] = text
		}
	}

	replace := make(map[string]string)
	for name, text := range files {
		copied := filepath.Join(c.scratch, fmt.Sprint(len(replace), "-", filepath.Base(name)))
		if err := os.WriteFile(copied, text, 0o600); err != nil {
			return nil, err
		}
		replace[c.module.absolute(name)] = copied
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return nil, err
	}
	name := filepath.Join(c.scratch, "overlay.json")
	if err := os.WriteFile(name, overlay, 0o600); err != nil {
		return nil, err
	}
	userFlags, err := output(ctx, "", "go", "env", "GOFLAGS")
	c.goflags = fmt.Sprintf(`GOFLAGS=%s "-overlay=%s"`, userFlags, name)
	return faults, err
}
