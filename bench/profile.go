package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"strings"
)

// profileName returns the start of the names of a process's profiles, such as
// DIR/echo-mpreg-cbor-client.
func profileName(dir string, p part) string {
	words := strings.FieldsFunc(p.String(), func(r rune) bool { return strings.ContainsRune(" /,+:", r) })
	if p.program != "" {
		words = append(words, "other")
	}
	return filepath.Join(dir, strings.Join(words, "-"))
}

// profiled runs f and writes its profiles, NAME-cpu.pprof, NAME-allocs.pprof and
// NAME-mutex.pprof. If name is empty, it only runs f.
func profiled(name string, f func() error) error {
	if name == "" {
		return f()
	}
	cpu, err := os.Create(name + "-cpu.pprof")
	if err != nil {
		return fmt.Errorf("-profile: %w", err)
	}
	if err := pprof.StartCPUProfile(cpu); err != nil {
		return closedBecause(fmt.Errorf("-profile: %w", err), cpu)
	}
	defer runtime.SetMutexProfileFraction(runtime.SetMutexProfileFraction(1))
	err = f()
	pprof.StopCPUProfile()
	runtime.GC() // the allocation profile ends at the last collection
	return errors.Join(err, cpu.Close(), writeProfile(name, "allocs"), writeProfile(name, "mutex"))
}

func writeProfile(name, kind string) error {
	f, err := os.Create(name + "-" + kind + ".pprof")
	if err != nil {
		return fmt.Errorf("-profile: %w", err)
	}
	return closedBecause(pprof.Lookup(kind).WriteTo(f, 0), f)
}
