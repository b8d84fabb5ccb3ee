// Package shop has the types of TestPrintedLinesKeepTheirPromises.
package shop

import (
	"context"
	"encoding/json"
	"iter"
	"strings"
	"sync"
	"time"
)

type Echo[T any] interface {
	Echo(ctx context.Context, v T) (T, error)
}

type Edits interface {
	Edit(ctx context.Context, p *Person, list []int, object map[string]int, held any, rest ...int) error
	Lock(ctx context.Context, c *Counter) error
	Feed(ctx context.Context, items iter.Seq2[*Person, error]) error
	Watch(ctx context.Context, list []int) iter.Seq2[int, error]
}

type Counter struct {
	mu sync.Mutex
	N  int
}

type (
	Person struct{ ID int }
	Team   struct{ ID int }
	User   struct {
		Name string
		Hash string `json:"-"`
	}
	Member = User
	Cached struct{ N, cache int }
	Hooks  struct {
		N    int
		Done func() `json:"-"`
		stop chan int
		once sync.Once
	}
	Local struct {
		N      int
		Cache  map[int]int `mpreg:"-"`
		noCopy struct{ _ [0]func() }
		_      int
	}
	Login struct {
		Name    string
		Session *Session `json:"-"`
	}
	Session struct {
		Keys map[string]int
		Key  string `json:"-"`
	}
	Page[T any] struct {
		Items  []T
		Next   *Page[T]
		Cursor string `json:"-"`
	}
	Pair[A, B any] struct {
		A A
		B B
	}
	Users  []User
	Admin  User
	Ref    *User
	Holder struct{ V any }
)

// These embed others.
type (
	Row struct {
		Person
		Team
		N int
	}
	Override struct {
		*Person
		ID int
	}
	Deep  struct{ Override }
	Staff struct {
		User
		Role string
	}
	Private struct {
		base
		N int
	}
	Indirect struct {
		*base
		N int
	}
	Keyed struct {
		base `json:"base"`
		N    int
	}
	Tucked struct {
		base `json:"-"`
		N    int
	}
	Loop struct {
		*Loop
		N int
	}
	Stamp struct{ time.Time }
	Noted struct {
		time.Time
		Note string
	}
	Sealed struct {
		Opaque
		N int
	}
	base struct{ M int }
)

// These have only unexported data.
type (
	Opaque struct{ n int }
	Boxed  struct {
		N   int
		Box Opaque
	}
	Boxes struct {
		N     int
		Boxes []Opaque
	}
	Marked struct {
		Mark [0]int
		n    int
	}
	Tagged struct {
		Marked
		N int
	}
	Blob   struct{ n byte }
	Shared struct{ n *byte }
	Locked struct {
		Mu sync.Mutex
		n  byte
	}
)

func (b Blob) MarshalBinary() ([]byte, error)       { return []byte{b.n}, nil }
func (b *Blob) UnmarshalBinary(data []byte) error   { b.n = data[0]; return nil }
func (s Shared) MarshalText() ([]byte, error)       { return []byte{*s.n}, nil }
func (s *Shared) UnmarshalText(data []byte) error   { s.n = new(data[0]); return nil }
func (l *Locked) MarshalBinary() ([]byte, error)    { return []byte{l.n}, nil }
func (l *Locked) UnmarshalBinary(data []byte) error { l.n = data[0]; return nil }

// These have marshal methods.
type (
	Secret  string
	Level   int
	Color   int
	Card    struct{ Number string }
	Account struct{ Name, Token string }
	Job     struct {
		Name string
		Run  func()
	}
	Defaulted struct{ N int }
	Appended  []User
	Set       map[string]bool
)

func (Secret) MarshalText() ([]byte, error)           { return []byte("***"), nil }
func (Level) MarshalText() ([]byte, error)            { return []byte("high"), nil }
func (c Color) MarshalText() ([]byte, error)          { return []byte(strings.Repeat("x", int(c))), nil }
func (c *Color) UnmarshalText(text []byte) error      { *c = Color(len(text)); return nil }
func (Card) MarshalJSON() ([]byte, error)             { return []byte(`{"Number":"***"}`), nil }
func (a Account) MarshalJSON() ([]byte, error)        { return json.Marshal(a.Name) }
func (a *Account) UnmarshalJSON(data []byte) error    { return json.Unmarshal(data, &a.Name) }
func (d *Defaulted) UnmarshalJSON([]byte) error       { d.N = 99; return nil }
func (Appended) AppendText(to []byte) ([]byte, error) { return to, nil }
func (s Set) MarshalJSON() ([]byte, error)            { return json.Marshal(len(s)) }
func (s *Set) UnmarshalJSON([]byte) error             { *s = Set{}; return nil }
func (j Job) MarshalJSON() ([]byte, error)            { return json.Marshal(j.Name) }
func (j *Job) UnmarshalJSON(data []byte) error        { return json.Unmarshal(data, &j.Name) }
