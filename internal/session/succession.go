package session

import "github.com/mpreg/mpreg/internal/worker"

// NewSuccession returns a new record of a supervised process's workers; see [worker.Succession].
func (m *Manager) NewSuccession() *worker.Succession { return m.workers.NewSuccession() }

// Workers returns the node's workers.
func (m *Manager) Workers() *worker.Pool { return m.workers }
