package servicetest

import (
	"context"
	"iter"

	"github.com/mpreg/mpreg/internal/testkit/evolvepb/oldpb"
)

//go:generate go tool mpreggen -prefix notes Notes

//mpreggen:readonly Notes
//mpreggen:changes Notes.Touch

// Notes has protobuf messages in each position, and a stream that comes with an error.
type Notes interface {
	Mirror(ctx context.Context, note *oldpb.Added, fail bool) (*oldpb.Added, error)
	Touch(ctx context.Context, note *oldpb.Added) error
	Repeat(ctx context.Context, note *oldpb.Added) iter.Seq2[*oldpb.Added, error]
	Follow(ctx context.Context, note *oldpb.Added) (iter.Seq2[*oldpb.Added, error], error)
}
