package graphtest

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

type (
	filter struct{ Owner string }
	order  struct{ Where filter }
)

const (
	findFilter  mpreg.Def[func(context.Context, string) (*filter, error)]            = "find"
	findFilters mpreg.Def[func(context.Context, string) ([]*filter, error)]          = "find all"
	findByName  mpreg.Def[func(context.Context, string) (map[string]*filter, error)] = "find by name"
	deleteOne   mpreg.Def[func(context.Context, filter) (int, error)]                = "delete"
	deleteMany  mpreg.Def[func(context.Context, []filter) (int, error)]              = "delete all"
	deleteNamed mpreg.Def[func(context.Context, map[string]filter) (int, error)]     = "delete by name"
	deleteOrder mpreg.Def[func(context.Context, order) (int, error)]                 = "delete by order"
	deleteMaybe mpreg.Def[func(context.Context, *filter) (int, error)]               = "delete maybe"
)

func registerFilters(node int, s *mpreg.Server) error {
	find := func(owner string) *filter {
		if owner == "" {
			return nil
		}
		return &filter{owner}
	}
	if node == 0 {
		return errors.Join(s.Register("find", find),
			s.Register("find all", func(owner string) []*filter { return []*filter{find("ada"), find(owner)} }),
			s.Register("find by name", func(owner string) map[string]*filter { return map[string]*filter{"a": find(owner)} }))
	}
	return errors.Join(s.Register("delete", func(filter) int { return 1 }), s.Register("delete all", func([]filter) int { return 1 }),
		s.Register("delete by name", func(map[string]filter) int { return 1 }), s.Register("delete by order", func(order) int { return 1 }),
		s.Register("delete maybe", func(*filter) int { return 1 }))
}

// TestNilIsNoEmptyStruct passes a pointer to each place where nil would decode as an empty filter, which matches everything.
func TestNilIsNoEmptyStruct(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2, mpregtest.Setup(registerFilters), mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.KeepBytes = 1 }))
		for name, build := range map[string]func(r *mpreg.Request, owner string){
			"argument": func(r *mpreg.Request, owner string) { deleteOne.Add(r, findFilter.Add(r, owner)) },
			"untyped":  func(r *mpreg.Request, owner string) { r.Add("delete", r.Add("find", owner)) },
			"element":  func(r *mpreg.Request, owner string) { deleteOne.Add(r, findFilters.Add(r, owner).Each()) },
			"list":     func(r *mpreg.Request, owner string) { deleteMany.Add(r, findFilters.Add(r, owner)) },
			"literal":  func(r *mpreg.Request, owner string) { deleteMany.Add(r, []any{findFilter.Add(r, owner)}) },
			"map":      func(r *mpreg.Request, owner string) { deleteNamed.Add(r, findByName.Add(r, owner)) },
			"Put": func(r *mpreg.Request, owner string) {
				deleteOrder.Add(r, order{}).Put("Where", findFilter.Add(r, owner))
			},
			"Put of each": func(r *mpreg.Request, owner string) {
				deleteOrder.Add(r, order{}).Put("Where", findFilters.Add(r, owner).Each())
			},
			"fan-out": func(r *mpreg.Request, owner string) {
				deleteMany.Add(r, findFilter.Add(r, r.Add("echos", "ada", owner).Each()))
			},
		} {
			for _, format := range []codec.Codec{codec.JSON{}, codec.CBOR{}} {
				client := c.Node(1).Client().With(mpreg.UseCodec(format))
				found, missing := mpreg.NewRequest(), mpreg.NewRequest()
				build(found, "bob")
				build(missing, "")
				if _, err := client.Do(t.Context(), found); err != nil {
					t.Errorf("%s in %s: %v", name, format.Name(), err)
				}
				if _, err := client.Do(t.Context(), missing); !errors.Is(err, mpreg.InvalidArgument) {
					t.Errorf("%s in %s: got %v for nil, want invalid_argument", name, format.Name(), err)
				}
			}
		}
		r := mpreg.NewRequest()
		deleteMaybe.Add(r, findFilter.Add(r, ""))
		_, err := c.Client().Do(t.Context(), r)
		testkit.Must(t, err)
	})
}
