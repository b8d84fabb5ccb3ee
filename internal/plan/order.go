package plan

import "slices"

// order holds the edges of a step that carry no data; see [wire.CommandOptions.After].
type order struct{ predecessors, successors []int }

// Predecessors returns the commands that must finish before the step starts, whether or not they are also its inputs.
func (s *Step) Predecessors() []int {
	if s.order == nil {
		return nil
	}
	return s.order.predecessors
}

// Successors returns the commands that have the step as a predecessor.
func (s *Step) Successors() []int {
	if s.order == nil {
		return nil
	}
	return s.order.successors
}

// Dependencies returns the inputs and the predecessors, sorted and unique. The caller must not modify them.
func (s *Step) Dependencies() []int { return union(s.Inputs, s.Predecessors()) }

// dependents returns the consumers and the successors, sorted and unique.
func (s *Step) dependents() []int { return union(s.Consumers, s.Successors()) }

func union(sorted, others []int) []int {
	if len(others) == 0 {
		return sorted
	}
	all := slices.Concat(sorted, others)
	slices.Sort(all)
	return slices.Compact(all)
}

func (s *Step) ensureOrder() *order {
	if s.order == nil {
		s.order = new(order)
	}
	return s.order
}

// collectOrder connects command i with its predecessors.
func (c *collector) collectOrder(i int) error {
	cmd := &c.cmds[i]
	if err := c.charge(i, len(cmd.Options.After)); err != nil {
		return err
	}
	for _, name := range cmd.Options.After {
		earlier, ok := c.names.find(name)
		if !ok {
			return invalidRequest(cmd.Name, "command %q cannot run after %q: the request has no such command", cmd.Name, name).
				WithDetail(detailReference, name)
		}
		own := c.steps[i].ensureOrder()
		own.predecessors = append(own.predecessors, earlier)
		other := c.steps[earlier].ensureOrder()
		other.successors = append(other.successors, i)
	}
	return nil
}

// OmitPredecessors removes from Results the commands that have successors. A streaming request needs that, because its
// response cannot carry any result but the stream.
func (p *Plan) OmitPredecessors() {
	if len(p.Results) > 1 {
		p.Results = slices.DeleteFunc(p.Results, func(i int) bool { return len(p.Steps[i].Successors()) > 0 })
	}
}
