package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/registry/contract" //nolint:depguard // knows the format of signatures
)

const (
	lookupTimeout = time.Second // for a description, without which a call goes ahead
	ratePause     = time.Second // until a rate limit of at least one call per second admits another
)

// checkingWords runs call unless a plain word among args would be decoded as base64 into an io.Reader, as
// the name of a file might if --input is missing. The function itself rejects all other words.
func (c *callCommand) checkingWords(ctx context.Context, args []any, call func(context.Context) error) error {
	if !slices.ContainsFunc(args, isBase64Word) || slices.Contains(builtins, c.Fun) {
		return call(ctx)
	}
	providers := c.lookUp(ctx)
	if len(providers) == 0 {
		return call(ctx)
	}
	for i, arg := range args {
		if isBase64Word(arg) && !slices.ContainsFunc(providers, func(d contract.Description) bool { return !d.TakesReader(i) }) {
			return usageError{fmt.Errorf(`args[%d] of %s is an io.Reader, but %q is text; stream a file with --input, `+
				`or pass base64 as a JSON string: '"%[3]s"'`, i, c.Fun, arg)}
		}
	}
	err := call(ctx)
	if e, ok := errors.AsType[*mpreg.Error](err); ok && e.Code == mpreg.ResourceExhausted && e.Executed == mpreg.ExecutedNo && e.Details["limit"] == nil {
		select { // the lookup may have used up the caller's rate limit
		case <-time.After(ratePause):
			return call(ctx)
		case <-ctx.Done():
		}
	}
	return err
}

// isBase64Word reports whether arg is a word that is not JSON, and happens to be valid base64.
func isBase64Word(arg any) bool {
	word, ok := arg.(string)
	if !ok {
		return false
	}
	_, err := base64.StdEncoding.DecodeString(word)
	return err == nil
}

// lookUp returns the descriptions of the function, or nil if they are not available.
func (c *callCommand) lookUp(ctx context.Context) []contract.Description {
	client, err := c.client(mpreg.Timeout(lookupTimeout)) // without the locs of the call
	if err != nil {
		return nil
	}
	defer client.Close()
	ask := client.With(mpreg.Header(contract.SharedHeader, contract.SharedValue))
	list, _ := mpreg.Call[[]contract.Description](ctx, ask, "mpreg.describe", c.Fun) // the call reports what is wrong
	contract.Resolve(list)
	return list
}
