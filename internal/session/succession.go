package session

import "github.com/mpreg/mpreg/internal/worker"

// NewSuccession returns the record of a supervised process's workers; see [worker.Succession].
func (m *Manager) NewSuccession() *worker.Succession { return m.workers.NewSuccession() }

// AvoidedWorkers is [worker.Pool.Avoided].
func (m *Manager) AvoidedWorkers() map[*worker.Worker]string { return m.workers.Avoided() }
