package link

import (
	"context"
	"slices"
	"sync"
	"testing"
)

func TestURLOrder(t *testing.T) {
	urls := []string{"a", "b", "c", "d", "e"}
	afterFirstLoss := make(map[string]bool)
	afterSecondLoss := make(map[string]bool)
	for range 200 {
		o := urlOrder{urls: urls}
		if got := o.next(); !slices.Equal(got, urls) {
			t.Fatalf("first order = %v, want %v", got, urls)
		}
		o.connected([]string{"a", "b"}) // a has not responded
		o.markStable()
		order := o.next()
		if !slices.Equal(order[3:], []string{"a", "b"}) {
			t.Fatalf("order after losing b = %v, want a and b last", order)
		}
		afterFirstLoss[order[0]] = true

		o.connected(order[:1])
		o.markStable()
		afterSecondLoss[o.next()[0]] = true
	}
	if len(afterFirstLoss) != 3 || len(afterSecondLoss) != len(urls) {
		t.Errorf("clients moved to %v and then to %v, want c, d, e and then all", afterFirstLoss, afterSecondLoss)
	}
}

func TestShortLivedLinksVisitEveryURL(t *testing.T) {
	o := urlOrder{urls: []string{"a", "b", "c", "d", "e", "f"}}
	for range 3 {
		var visited []string
		for range o.urls {
			first := o.next()[:1]
			o.connected(first)
			visited = append(visited, first...)
		}
		slices.Sort(visited)
		if !slices.Equal(visited, o.urls) {
			t.Fatalf("visited %v, want each of %v", visited, o.urls)
		}
	}
}

func TestShuffleAddresses(t *testing.T) {
	var lookups sync.WaitGroup
	defer lookups.Wait()
	found := []string{"::1", "127.0.0.1", "127.0.0.2", "127.0.0.3"}
	resolver := NewResolver(t.Context(), lookups.Go, func(context.Context, string) ([]string, error) { return found, nil })
	for shuffled, want := range map[bool]int{false: 1, true: 3} {
		opts := DialOptions{Resolver: resolver, ShuffleAddresses: shuffled}
		second := make(map[string]bool)
		for range 100 {
			got, err := opts.addresses(t.Context(), "ws://nodes.test")
			if err != nil || got[0] != "::1" || len(without(found, got)) > 0 {
				t.Fatalf("addresses = %v, %v, want all of %v with ::1 first", got, err, found)
			}
			second[got[1]] = true
		}
		if len(second) != want {
			t.Errorf("ShuffleAddresses = %t: the first IPv4 addresses were %v, want %d", shuffled, second, want)
		}
	}
}
