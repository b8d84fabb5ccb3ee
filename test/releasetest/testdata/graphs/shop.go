package main

import (
	"context"
	"errors"
	"iter"
	"strings"
	"sync/atomic"
)

// Shop is an interface for "mpreggen -exact".
type Shop interface {
	Get(ctx context.Context, id int) (Parcel, error)
	List(ctx context.Context) ([]Parcel, error)
	Weigh(ctx context.Context, parcel Parcel) (int, error)
	Pack(ctx context.Context, padding int) (Parcel, error)
	Sum(ctx context.Context, parcels []Parcel) (int, error)
	SumStream(ctx context.Context, parcels iter.Seq2[Parcel, error]) (int, error)
}

// A Parcel would lose its ID and its secret if its mirror were confused with its public JSON.
type Parcel struct {
	Entity

	Grams   int    `json:"grams"`
	Secret  string `json:"-"`
	Padding string `json:"padding,omitempty"`
}

type Entity struct {
	ID int `json:"id"`
}

func parcel(id int) Parcel { return Parcel{Entity: Entity{id}, Grams: 20, Secret: "abc"} }

// weight depends on every field that matters: it is 123 for parcel(1).
func weight(p Parcel) int { return 100*p.ID + p.Grams + len(p.Secret) }

type shop struct {
	shard int
	runs  atomic.Int64
}

func (s *shop) Get(_ context.Context, id int) (Parcel, error) {
	s.runs.Add(1)
	if id < 0 {
		return Parcel{}, errors.New("no such parcel")
	}
	return parcel(id), nil
}

func (s *shop) List(context.Context) ([]Parcel, error) {
	s.runs.Add(1)
	return []Parcel{parcel(1), parcel(2)}, nil
}

func (s *shop) Weigh(_ context.Context, p Parcel) (int, error) {
	s.runs.Add(1)
	return weight(p), nil
}

func (s *shop) Pack(_ context.Context, padding int) (Parcel, error) {
	s.runs.Add(1)
	p := parcel(s.shard)
	p.Padding = strings.Repeat("p", padding)
	return p, nil
}

func (s *shop) Sum(_ context.Context, parcels []Parcel) (sum int, _ error) {
	s.runs.Add(1)
	for _, p := range parcels {
		sum += weight(p)
	}
	return sum, nil
}

func (s *shop) SumStream(_ context.Context, parcels iter.Seq2[Parcel, error]) (sum int, _ error) {
	s.runs.Add(1)
	for p, err := range parcels {
		if err != nil {
			return 0, err
		}
		sum += weight(p)
	}
	return sum, nil
}
