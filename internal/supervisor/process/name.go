package process

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// maxNameBytes limits the length of a process name.
const maxNameBytes = 120

var scriptExtensions = []string{".py", ".pyz", ".js", ".mjs", ".cjs", ".ts", ".mts", ".sh", ".rb", ".jar"}

// Name returns the truncated command line, which identifies a process in the log.
func Name(cmd *exec.Cmd) string { return truncate(strings.Join(cmd.Args, " ")) }

// PublicName returns the base names of the program and of its script or Python module. Unlike [Name], it can be shown to
// callers: it has no local path, and none of the other arguments, which may be secret.
func PublicName(cmd *exec.Cmd) string {
	if len(cmd.Args) == 0 {
		return truncate(filepath.Base(cmd.Path))
	}
	program := filepath.Base(cmd.Args[0])
	args := cmd.Args[1:]
	if i := slices.Index(args, "-m"); strings.HasPrefix(program, "python") && i >= 0 && i+1 < len(args) &&
		!slices.ContainsFunc(args[:i], isOperand) {
		return truncate(program + " -m " + args[i+1])
	}
	if i := slices.IndexFunc(args, isScript); i >= 0 {
		return truncate(program + " " + filepath.Base(args[i]))
	}
	return truncate(program)
}

func isOperand(arg string) bool { return !strings.HasPrefix(arg, "-") }

// isScript reports whether arg names a script, as opposed to being a setting or shell code that ends in one.
func isScript(arg string) bool {
	return isOperand(arg) && slices.Contains(scriptExtensions, filepath.Ext(arg)) && !strings.ContainsAny(filepath.Base(arg), "= \t\n")
}

func truncate(name string) string {
	if len(name) > maxNameBytes {
		return strings.ToValidUTF8(name[:maxNameBytes], "") + "…"
	}
	return name
}
