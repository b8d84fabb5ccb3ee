package apperr_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/apperr"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

const (
	codeOrder rpcerr.Code = 7001 + iota
	codeFields
	codeSoldOut
)

var errSoldOut = errors.New("sold out")

type orderError struct {
	ID     uint64         `json:"id"`
	Amount float64        `json:"amount"`
	Key    []byte         `json:"key"`
	Counts map[string]int `json:"counts"`
	Next   *string        `json:"next"`
	Err    error          `json:"err"`
}

func (e *orderError) Error() string { return "order failed" }

type fieldsError []string

func (fieldsError) Error() string { return "invalid fields" }

// restored describes the registered errors that err matches.
func restored(err error) string {
	text := fmt.Sprintln("sold out:", errors.Is(err, errSoldOut))
	if fields, ok := errors.AsType[fieldsError](err); ok {
		text += fmt.Sprintf("fields: %q\n", []string(fields))
	}
	if order, ok := errors.AsType[*orderError](err); ok {
		plain := *order
		if plain.Amount == 0 {
			plain.Amount = 0 // details are untyped JSON, in which -0 is the integer 0
		}
		data, _ := json.Marshal(plain)
		text += fmt.Sprintf("order: %s, %v\n", data, order.Err)
	}
	return text
}

// FuzzDetails checks that arbitrary details restore only errors that they carry, are not modified, and that
// the restored errors survive being returned by another function.
func FuzzDetails(f *testing.F) {
	err := errors.Join(
		apperr.Register(codeOrder, (*orderError)(nil)),
		apperr.Register(codeFields, fieldsError(nil)),
		apperr.Register(codeSoldOut, errSoldOut),
	)
	if err != nil {
		f.Fatal(err)
	}
	for _, seed := range []string{
		`{"data":{"id":18446744073709551615,"amount":0.1,"key":"AQI=","counts":{"a":1},"next":"b","err":"no"}}`,
		`{"data":["a"],"wraps":[{"code":7003},{"code":7002.0,"data":["b"]},{"code":7001,"data":{"err":1}},null]}`,
		`{"cause":{"code":7001,"details":{"cause":{"code":7001,"details":{"data":{"amount":-0.0}}}}}}`,
		`{"data":{"id":-1},"wraps":{"code":7003},"cause":[]}`,
		`{"error_name":"orderError","data":{"id":1},"wraps":[{"code":7003,"error_package":"other","error_name":"late"}]}`,
	} {
		f.Add(int(codeOrder), []byte(seed))
		f.Add(int(rpcerr.Failed), []byte(seed))
	}
	f.Fuzz(func(t *testing.T, code int, data []byte) {
		e := &rpcerr.Error{Code: rpcerr.Code(code)}
		if (codec.JSON{}).Decode(data, &e.Details) != nil {
			return
		}
		before := fmt.Sprint(e.Details)
		cause := apperr.PublicCause(e)
		if after := fmt.Sprint(e.Details); after != before {
			t.Fatalf("the details changed from %s to %s", before, after)
		}
		_, hasOrder := errors.AsType[*orderError](cause)
		isSoldOut, hasCode := errors.Is(cause, errSoldOut), apperr.Carries(e, codeSoldOut)
		mayBeAnother := strings.Contains(before, "error_name") || strings.Contains(before, "error_package")
		if hasOrder && !apperr.Carries(e, codeOrder) || isSoldOut && !hasCode || hasCode && !isSoldOut && !mayBeAnother {
			t.Fatalf("restored %s", restored(cause))
		}
		if cause == nil {
			return
		}
		returned := apperr.Carrying(&rpcerr.Error{Code: apperr.CodeFor(cause)}, cause)
		sent, err := codec.Encode(codec.JSON{}, returned.Details)
		received := &rpcerr.Error{Code: returned.Code}
		if err := errors.Join(err, sent.Decode(&received.Details)); err != nil {
			t.Fatal(err)
		}
		if got, want := restored(apperr.PublicCause(received)), restored(cause); got != want {
			t.Fatalf("after another call:\n%swant:\n%s", got, want)
		}
	})
}
