package mpreg

import (
	"errors"
	"fmt"

	"github.com/mpreg/mpreg/internal/gofunc"
)

// rejectOption returns an error if arg is an option or a list of options. The compiler accepts one as an argument,
// and a codec might send it as an empty value.
func rejectOption(arg any) error {
	if what := describeOption(arg); what != "" {
		return errors.New("it is " + what)
	}
	return nil
}

// describeOption says which kind of option x is and where it belongs. It returns "" for any other value.
func describeOption(x any) string {
	switch x.(type) {
	case CallOption:
		return "a call option, not an argument; pass it to Client.With"
	case []CallOption:
		return "a list of call options, not an argument; pass them to Client.With"
	case Option, []Option:
		return "an option of a client or node, not an argument; pass it to NewClient or NewServer"
	case ClientOption, []ClientOption:
		return "a client option, not an argument; pass it to NewClient"
	case ServerOption, []ServerOption:
		return "a server option, not an argument; pass it to NewServer"
	case FuncOption, []FuncOption:
		return "a function option, not an argument; pass it to Func"
	}
	return ""
}

// findOption is like rejectOption, but also looks inside arg. It is for an argument that could not be encoded.
func findOption(arg any) error {
	if err := rejectOption(arg); err != nil {
		return err
	}
	if what := gofunc.FindPart(arg, describeOption); what != "" {
		return fmt.Errorf("it contains %s", what)
	}
	return nil
}
