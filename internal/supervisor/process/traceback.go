package process

import (
	"regexp"
	"strings"
)

const pythonHeader = "Traceback (most recent call last):"

var (
	// sdkFailure matches how the SDKs report a function's exception, after any prefix of the program's log format.
	sdkFailure = regexp.MustCompile(`mpreg: function .+ failed`)

	// uncaught matches the first line of a JavaScript error or of a Python exception group.
	uncaught = regexp.MustCompile(`^(\w*Error\b|  \+ Exception Group Traceback)`)

	// denoFatal matches the error that ends Deno. What follows belongs to it, whether or not it is indented.
	denoFatal = regexp.MustCompile(`^error: (Uncaught |Module not found |\w+Error: )`)

	// pythonChain matches the line between an exception and the one that it has caused.
	pythonChain = regexp.MustCompile(`^(During handling of the above exception|The above exception was the direct cause)`)
)

// traceback collects the lines of one stack trace. The zero value is empty.
type traceback struct {
	lines []string
	bytes int

	wantsHeader  bool // the last line announces a Python traceback
	wantsMessage bool // Python's frames are followed by the exception, which is not indented
}

func startsTraceback(line string) bool {
	return line == pythonHeader || sdkFailure.MatchString(line) || uncaught.MatchString(line) || denoFatal.MatchString(line)
}

// isFatal reports whether t is the error that ends Deno.
func (t *traceback) isFatal() bool { return len(t.lines) > 0 && denoFatal.MatchString(t.lines[0]) }

// continuesWith reports whether line belongs to t, and fits.
func (t *traceback) continuesWith(line string) bool {
	switch {
	case len(t.lines) == 0 || t.bytes+len(line) > maxLineBytes:
		return false
	case isIndented(line) || t.isFatal():
		return true
	case line == pythonHeader:
		return t.wantsHeader
	}
	return !sdkFailure.MatchString(line) && (t.wantsMessage || line == "}" || pythonChain.MatchString(line))
}

func (t *traceback) add(line string) {
	t.lines = append(t.lines, line)
	t.bytes += len(line) + 1
	t.wantsHeader = sdkFailure.MatchString(line) || pythonChain.MatchString(line)
	t.wantsMessage = line == pythonHeader || t.wantsMessage && isIndented(line)
}

func isIndented(line string) bool {
	return strings.HasPrefix(line, " ") || strings.HasPrefix(line, "\t")
}
