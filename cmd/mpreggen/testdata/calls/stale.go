// Package stale gains the text after each "//+" once its code has been generated.
package stale

import (
	"context"
	"sync"
)

type Echo[T any] interface {
	Echo(ctx context.Context, v T) (T, error)
}

//mpreggen:changes Changes
type Changes[T any] = Echo[T]

var _ sync.Mutex

type (
	StaleHidden     = Echo[Hidden]
	StaleUnexported = Echo[Unexported]
	StaleNested     = Echo[struct{ Of [1]Hidden }]
	StaleShadowed   = Echo[Shadowed]
	StaleEmbedded   = Echo[Embedded]
	StaleMasked     = Echo[Masked]
	StalePointer    = Echo[Pointer]
	StaleMutex      = Changes[*Mutex]
	StaleExactMap   = Echo[*Map]
	StaleExactAny   = Echo[*Any]
	FreshField      = Echo[Field]
	FreshMap        = Changes[*Map]
	FreshExactSlice = Echo[*Slice]
)

type (
	Hidden struct {
		N int
		//+ Hash string `json:"-"`
	}
	Unexported struct {
		N int
		//+ n int
	}
	Shadowed struct {
		Field
		//+ N int
	}
	Embedded struct {
		N int
		//+ sync.Once
	}
	Masked  string
	Pointer struct {
		N int
		//+ Next *int
	}
	Mutex struct {
		N int
		//+ mu sync.Mutex
	}
	Map struct {
		N int
		//+ Of map[int]int
	}
	Any struct {
		N int
		//+ Of any
	}
	Field struct {
		N int
		//+ M string
		//+ cache map[int]int `mpreg:"-"`
	}
	Slice struct {
		N int
		//+ Of []int
	}
)

//+ func (Masked) MarshalText() ([]byte, error) { return nil, nil }
