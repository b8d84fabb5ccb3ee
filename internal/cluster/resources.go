package cluster

// ResourcesOf returns the locs that apply to all functions of m. The slice must not be modified.
func (c *Cluster) ResourcesOf(m *Member) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return m.offers.base().Resources
}
