// Package access lets a file decide which callers may do what at a node:
//
//	[[caller]]
//	name = "billing"
//	token = "sha256:…"             # mpreg token prints it
//	call = ["invoice.*", "echo"]   # denied unless it stands here
//
// The node then decides about every call that enters the cluster at it, whichever node runs the
// function:
//
//	file, err := access.Open("access.toml")
//	server, err := mpreg.NewServer(cfg, file.Options(nil)...)
//
// docs/guides/authorization.md has all settings of the file. Only programs that import this package carry its
// libraries.
package access

import (
	"fmt"
	"log/slog"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/textfile"
)

// File is an access file. It is read again when it has changed.
type File struct {
	source *textfile.Source[*policy]
}

// Open reads an access file. The error says what is wrong in it, and where.
func Open(name string) (*File, error) {
	source, err := textfile.Open(func() (*policy, error) { return read(name) }, name)
	if err != nil {
		return nil, fmt.Errorf("access file: %w", err)
	}
	return &File{source}, nil
}

// Check says whether a caller may call a function that is offered with some locs, and why. It
// leaves out the caller's rate.
func (f *File) Check(caller, function string, locs ...string) (allowed bool, why string) {
	v := f.source.Latest(slog.Default()).decide(caller, function, locs)
	return v.allowed, v.reason()
}

// Options returns the options of a node that follows the file. The log gets a line for each refusal
// and for each call that the file wants to know of; nil means [slog.Default].
func (f *File) Options(log *slog.Logger) []mpreg.ServerOption {
	if log == nil {
		log = slog.Default()
	}
	g := &guard{file: f, audit: newAudit(log), log: log, rates: make(map[string]*rate)}
	return []mpreg.ServerOption{
		mpreg.WithAuthenticator(g.authenticate),
		mpreg.WithEntryAuthorizer(g.authorize),
		mpreg.WithDrainAuthorizer(g.mayDrain),
		mpreg.WithInterceptors(g.onlyAllowed),
	}
}
