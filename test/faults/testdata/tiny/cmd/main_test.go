package main

import (
	"os/exec"
	"testing"
)

func TestBuiltProgram(t *testing.T) {
	if out, err := exec.Command("go", "run", ".").Output(); string(out) != "hello" {
		t.Errorf("got %q, %v", out, err)
	}
}
