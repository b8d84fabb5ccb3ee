package main

import (
	"errors"
	"io"
	"iter"

	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/typepb"

	"github.com/mpreg/mpreg"
	_ "github.com/mpreg/mpreg/mpregproto"
)

// messages covers the kinds of fields that mpregproto encodes in its own way.
type messages struct {
	Scalars  *descriptorpb.UninterpretedOption
	Field    *typepb.Field
	Time     *timestamppb.Timestamp
	Duration *durationpb.Duration
	Value    *structpb.Value
	Nil      *typepb.Option
}

// payment has rules that schemas state. As an alias, it is the same type in any package.
type payment = struct {
	Currency string   `json:"currency" validate:"len=3,oneof=EUR USD"`
	Cents    int32    `json:"cents" validate:"gte=1,lte=1000"`
	Tags     []string `json:"tags" validate:"max=2,dive,min=1"`
}

// registerTyped registers the functions with input streams, protobuf messages and rules.
func registerTyped(r *mpreg.Registry) error {
	return errors.Join(
		r.Register("total", total),
		r.Register("size", func(body io.Reader) (int64, error) { return io.Copy(io.Discard, body) }),
		r.Register("messages", func(m messages) messages { return m }),
		r.Register("field_name", (*typepb.Field).GetJsonName),
		r.Register("count_fields", countFields),
		r.Register("transfer", func(string, payment) {}),
	)
}

func total(factor int, numbers iter.Seq2[int, error]) (int, error) {
	sum := 0
	for n, err := range numbers {
		if err != nil {
			return 0, err
		}
		sum += factor * n
	}
	return sum, nil
}

func countFields(fields iter.Seq2[*typepb.Field, error]) (int, error) {
	n := 0
	for _, err := range fields {
		if err != nil {
			return 0, err
		}
		n++
	}
	return n, nil
}
