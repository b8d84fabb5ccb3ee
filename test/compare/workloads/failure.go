package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg"
)

// describeFailure returns all of an error that a program may act on. It omits the wording, which may change.
func describeFailure(err error) string {
	if e, ok := errors.AsType[*mpreg.Error](err); ok {
		return describe(e.Code.String(), e.Executed.String(), mpreg.HTTPStatus(err), e.Details)
	}
	if _, ok := errors.AsType[*url.Error](err); !ok {
		return err.Error()
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return "http-timeout"
	}
	return "http-connection"
}

// describe returns a text such as "resource_exhausted/no/429/in_flight=100".
func describe(code, executed string, status int, details map[string]any) string {
	parts := []string{code, executed, strconv.Itoa(status)}
	switch limit := details["limit"]; {
	case details["reason"] == "memory": // its limit and maximum depend on the garbage
		parts = append(parts, "memory")
	case limit != nil:
		parts = append(parts, fmt.Sprintf("%v=%v", limit, details["max"]))
	}
	for _, key := range []string{"attempts", "draining", "partial", "retry_budget"} {
		if value, ok := details[key]; ok {
			parts = append(parts, fmt.Sprintf("%s=%v", key, value))
		}
	}
	return strings.Join(parts, "/")
}

// readHTTPFailure returns an error whose text describes a response in the same way.
func readHTTPFailure(response *http.Response) error {
	var body struct {
		Error struct {
			Name    string
			Details map[string]any
		}
	}
	if err := json.NewDecoder(response.Body).Decode(&body); err != nil {
		return fmt.Errorf("http-%d", response.StatusCode)
	}
	text := describe(body.Error.Name, fmt.Sprint(body.Error.Details["executed"]), response.StatusCode, body.Error.Details)
	if delay := response.Header.Get("Retry-After"); delay != "" {
		text += "/retry-after=" + delay
	}
	return errors.New(text)
}
