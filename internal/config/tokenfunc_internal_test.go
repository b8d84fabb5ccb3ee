package config

import (
	"context"
	"log/slog"
	"strings"
	"testing"
)

// The goroutine that reports a timeout may be scheduled only after the function has delivered a token.
func TestLateTimeoutOfTokenFuncIsIgnored(t *testing.T) {
	var output strings.Builder
	log := slog.New(slog.NewTextHandler(&output, nil))
	f := &tokenFunc{get: func(context.Context) (string, error) { return "token", nil }}
	call := f.currentCall(log)
	<-call.ctx.Done()

	f.fail(call, errTokenFuncTimeout, log)
	if output.Len() > 0 {
		t.Errorf("logged %q, want nothing", output.String())
	}
	if f.failing {
		t.Error("the function counts as failing, so its next failure would not be logged")
	}
}
