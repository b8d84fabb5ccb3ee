package servicetest

import (
	"context"
	"iter"
)

//go:generate go tool mpreggen -exact -prefix guide Guide
//mpreggen:readonly Guide

// Guide has the functions of docs/guides/call-graphs.md.
type Guide interface {
	Book(ctx context.Context, order Order) (Booking, error)
	Mine(ctx context.Context) ([]Booking, error)
	Show(ctx context.Context, id ShowID) (Show, error)

	Decode(ctx context.Context, raw []byte) (*Image, error)
	Load(ctx context.Context, name string) (*Image, error)
	Classify(ctx context.Context, image *Image) (Class, error)
	Caption(ctx context.Context, label string, image *Image) (string, error)
	Describe(ctx context.Context, options Options) (string, error)

	Search(ctx context.Context, query string) ([]string, error)
	Ads(ctx context.Context, query string) ([]string, error)
	Page(ctx context.Context, hits, ads []string) (string, error)
	Rank(ctx context.Context, hits [][]string) (string, error)
	Shards(ctx context.Context) (int, error)

	List(ctx context.Context, dir string) ([]File, error)
	Folder(ctx context.Context, dir string) (Folder, error)
	Count(ctx context.Context, file File) (int, error)
	Length(ctx context.Context, path string) (int, error)
	Merge(ctx context.Context, counts []int) (int, error)
	MergeStream(ctx context.Context, counts iter.Seq2[int, error]) (int, error)
}

// Most structs of Guide have a hidden field or an embedded struct.
//
//nolint:revive // the guide describes them
type (
	ShowID int
	Order  struct {
		Show  ShowID `json:"show_id"`
		Seats int    `json:"-"`
	}
	Booking struct {
		Entity
		Order
	}
	Show struct {
		Entity

		Cents int `json:"-"`
	}
	Image struct {
		Pixels []byte `json:"-"`
	}
	Class struct {
		Entity

		Label string `json:"label,omitempty"`
	}
	Options struct {
		Lang  string `json:"lang"`
		Image *Image `json:"image,omitempty"`
	}
	File struct {
		Path  string `json:"path"`
		Lines int    `json:"-"`
	}
	Folder struct {
		Items []File `json:"items,omitempty"`
	}
)
