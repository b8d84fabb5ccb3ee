package session

import "github.com/mpreg/mpreg/internal/worker"

// NewSuccession returns the record of a supervised process's workers; see [worker.Succession].
func (m *Manager) NewSuccession() *worker.Succession { return m.workers.NewSuccession() }
