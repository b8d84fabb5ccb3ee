package config_test

import (
	"testing"

	"github.com/mpreg/mpreg/internal/config"
)

func TestBudgetsFor(t *testing.T) {
	for name, test := range map[string]struct {
		memory int64
		given  config.Config
		want   config.Budgets
	}{
		"derived": {1 << 30, config.Config{}, config.Budgets{MaxInFlightBytes: 32 << 20, LeaseMemoryBytes: 16 << 20, MaxInFlight: 1024, MaxLinks: 1024}},
		"never raised": {
			1 << 40, config.Config{}, config.Budgets{MaxInFlightBytes: 1 << 30, LeaseMemoryBytes: 256 << 20, MaxInFlight: 65536, MaxLinks: 16384},
		},
		"set by the user": {
			1 << 30, config.Config{MaxInFlightBytes: 4 << 20, MaxLinks: 50000},
			config.Budgets{MaxInFlightBytes: 4 << 20, LeaseMemoryBytes: 1 << 20, MaxInFlight: 1024, MaxLinks: 50000},
		},
	} {
		if got := config.BudgetsFor(test.memory, test.given); got != test.want {
			t.Errorf("%s: got %+v, want %+v", name, got, test.want)
		}
	}
}
