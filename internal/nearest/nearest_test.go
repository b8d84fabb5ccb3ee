package nearest_test

import (
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/nearest"
)

// Misspelled names find a match, and unrelated names do not.
func TestName(t *testing.T) {
	names := []string{"max_items", "name", "cluster_id", "size", strings.Repeat("x", 1000)}
	for name, want := range map[string]string{
		"maxItems": "max_items", "MAX-ITEMS": "max_items", "max_itmes": "max_items",
		"naxe": "name", "nam": "name", "cluster": "cluster_id", "siez": "size",
		"base": "", "colour": "", "x": "", "": "", "__": "", strings.Repeat("x", 999): "",
	} {
		if got := nearest.Name(name, names); got != want {
			t.Errorf("%.20q: got %.20q, want %q", name, got, want)
		}
	}
}
