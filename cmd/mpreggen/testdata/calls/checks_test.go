// Package calls checks the generated code of TestPrintedLinesKeepTheirPromises, which adds the calls of these functions.
package calls

import (
	"context"
	"fmt"
	"iter"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregtest"
)

// A world has a provider, and a context that calls it from another node.
type world struct {
	t        *testing.T
	ctx      context.Context
	cluster  *mpregtest.Cluster
	provider *mpreg.Server
}

func newWorld(t *testing.T) world {
	c := mpregtest.NewCluster(t, 2)
	return world{t, mpreg.NewContext(t.Context(), c.Node(0).Server().Client()), c, c.Node(1).Server()}
}

type echoer[T any] interface {
	Echo(context.Context, T) (T, error)
}

// An echo records its argument, and returns another value, so that each direction is checked alone.
type echo[T any] struct{ got, result T }

func (e *echo[T]) Echo(_ context.Context, v T) (T, error) {
	e.got = v
	return e.result, nil
}

func checkEcho[T, I any](w world, name string, register func(*mpreg.Server, I, ...string) error, client echoer[T], value, want T) {
	impl := &echo[T]{result: value}
	if err := register(w.provider, any(impl).(I)); err != nil {
		w.t.Errorf("%s: %v", name, err)
		return
	}
	w.cluster.WaitConverged()
	if result, err := client.Echo(w.ctx, value); err != nil || !equal(impl.got, want) || !equal(result, want) {
		w.t.Errorf("%s: got the argument %#v, the result %#v and %v; want %#v", name, impl.got, result, err, want)
	}
}

func equal(a, b any) bool {
	switch a := a.(type) {
	case proto.Message:
		return proto.Equal(a, b.(proto.Message))
	case mpreg.Value:
		var x, y any
		return a.Decode(&x) == nil && b.(mpreg.Value).Decode(&y) == nil && reflect.DeepEqual(x, y)
	}
	return reflect.DeepEqual(a, b)
}

func checkStale[T, I any](w world, name string, register func(*mpreg.Server, I, ...string) error, echo func(context.Context, T) (T, error), impl any) {
	var zero T
	registered := register(w.provider, impl.(I))
	w.cluster.WaitConverged()
	_, called := echo(w.ctx, zero)
	for _, err := range []error{registered, called} {
		if strings.HasPrefix(name, "Fresh") && err != nil || strings.HasPrefix(name, "Stale") && !strings.Contains(fmt.Sprint(err), `run "go generate"`) {
			w.t.Errorf("%s: got %v", name, err)
		}
	}
}

func echoFor[T any](func(context.Context, T) (T, error)) any { return new(echo[T]) }

type edits[Person ~struct{ ID int }, Counter any] interface {
	Edit(ctx context.Context, p *Person, list []int, object map[string]int, held any, rest ...int) error
	Lock(ctx context.Context, c *Counter) error
	Feed(ctx context.Context, items iter.Seq2[*Person, error]) error
	Watch(ctx context.Context, list []int) iter.Seq2[int, error]
}

// An editor sets all that it can reach to 1.
type editor[Person ~struct{ ID int }, Counter any] struct{}

func (editor[Person, _]) Edit(_ context.Context, p *Person, list []int, object map[string]int, held any, rest ...int) error {
	*p, list[0], object["k"], held.([]any)[0], rest[0] = Person{1}, 1, 1, int64(1), 1
	return nil
}

func (editor[_, Counter]) Lock(_ context.Context, c *Counter) error {
	reflect.ValueOf(c).Elem().FieldByName("N").SetInt(1)
	return nil
}

func (editor[Person, _]) Feed(_ context.Context, items iter.Seq2[*Person, error]) error {
	for p, err := range items {
		if err != nil {
			return err
		}
		*p = Person{1}
	}
	return nil
}

func (editor[_, _]) Watch(_ context.Context, list []int) iter.Seq2[int, error] {
	list[0] = 1
	return func(yield func(int, error) bool) { yield(1, nil) }
}

// checkEdits checks that Edit leaves want in each argument, and that the other methods change nothing.
func checkEdits[Person ~struct{ ID int }, Counter, I any](w world, register func(*mpreg.Server, I, ...string) error, client edits[Person, Counter], want int) {
	must := func(err error) {
		if err != nil {
			w.t.Fatal(err)
		}
	}
	must(register(w.provider, any(editor[Person, Counter]{}).(I)))
	w.cluster.WaitConverged()
	p, list, object, held, rest := new(Person), []int{0}, map[string]int{"k": 0}, []any{int64(0)}, []int{0}
	must(client.Edit(w.ctx, p, list, object, held, rest...))
	if got := fmt.Sprint(*p, list, object, held, rest); got != fmt.Sprintf("{%d} [%[1]d] map[k:%[1]d] [%[1]d] [%[1]d]", want) {
		w.t.Errorf("%T: got %s, want %d in each", client, got, want)
	}

	p, list, counter := new(Person), []int{0}, new(Counter)
	must(client.Lock(w.ctx, counter))
	must(client.Feed(w.ctx, func(yield func(*Person, error) bool) { yield(p, nil) }))
	for _, err := range client.Watch(w.ctx, list) {
		must(err)
	}
	if *p != (Person{}) || list[0] != 0 || !reflect.ValueOf(counter).Elem().IsZero() {
		w.t.Errorf("%T: got %v, %v and %v, want no changes", client, p, list, counter)
	}
}
