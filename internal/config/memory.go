package config

// Budgets are the limits that apply while a process is near its hard memory limit. Each replaces the setting of that name.
type Budgets struct {
	MaxInFlightBytes, LeaseMemoryBytes int64
	MaxInFlight, MaxLinks              int64
}

// BudgetsFor returns the budgets of a node that may use the given bytes of memory. c has the user's settings, without
// defaults. A budget never exceeds its setting, and equals it if the user has chosen that.
//
// The budgets come on top of whatever has brought the process near its limit, so they fit into the memory that remains then.
func BudgetsFor(memory int64, c Config) Budgets {
	resolved := c.withDefaults()
	return Budgets{
		MaxInFlightBytes: budget(c.MaxInFlightBytes, resolved.MaxInFlightBytes, memory/32),
		LeaseMemoryBytes: budget(c.LeaseMemoryBytes, resolved.LeaseMemoryBytes, memory/64),
		MaxInFlight:      budget(c.MaxInFlight, resolved.MaxInFlight, memory>>20),
		MaxLinks:         budget(c.MaxLinks, resolved.MaxLinks, memory>>20),
	}
}

func budget[T int | int64](given, resolved T, derived int64) int64 {
	if given != 0 {
		return int64(resolved)
	}
	return min(int64(resolved), max(derived, 1))
}
