package servicetest

import (
	"context"
	"iter"

	"google.golang.org/protobuf/types/known/typepb"
)

//go:generate go tool mpreggen -prefix notes Notes

//mpreggen:readonly Notes
//mpreggen:changes Notes.Touch

// Notes has protobuf messages in each position, and a stream that comes with an error.
type Notes interface {
	Mirror(ctx context.Context, note *typepb.EnumValue, fail bool) (*typepb.EnumValue, error)
	Touch(ctx context.Context, note *typepb.EnumValue) error
	Repeat(ctx context.Context, note *typepb.EnumValue) iter.Seq2[*typepb.EnumValue, error]
	Follow(ctx context.Context, note *typepb.EnumValue) (iter.Seq2[*typepb.EnumValue, error], error)
}
