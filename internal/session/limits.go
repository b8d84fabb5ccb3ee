package session

import (
	"context"
	"slices"

	"github.com/mpreg/mpreg/internal/hook"
)

// This file shows an operator whether the access file is in effect as it is written.

// trialWarning is a problem for as long as the trial lasts, because the warning in the log is soon forgotten.
var trialWarning = hook.SecurityWarning{
	Setting: "node_call_trial",
	Problem: "node_call is not enforced, because the access file has node_call_trial",
	Fix:     "delete node_call_trial when the trial logs no more calls that you want to allow",
}

// limits describes the node_call keys of the node's access file, if it has one.
func (m *Manager) limits() (limits hook.NodeLimits) {
	if file := m.node.Options.AccessFile; file != nil {
		limits = file.Limits()
	}
	if m.node.Options.AuthenticatesByAccessFile() { // the application's authenticator would select entries by name
		limits.Faults = slices.Concat(limits.Faults, limits.Idle)
	}
	return limits
}

// logNewFaults returns the mistakes in the access file. It logs those that the previous version of the file did
// not have, so that a file which is rewritten often does not repeat them.
func (m *Manager) logNewFaults(previous []hook.SecurityWarning) []hook.SecurityWarning {
	faults := m.limits().Faults
	for _, fault := range faults {
		if !slices.Contains(previous, fault) {
			m.node.Log.Warn("mistake in the access file: " + fault.String())
		}
	}
	return faults
}

// LimitWarnings returns where the access file is not in effect as it is written. These do not stop a node: a trial is
// deliberate, and the file denies whatever a mistake leaves in doubt.
func (m *Manager) LimitWarnings() []hook.SecurityWarning {
	limits := m.limits()
	if limits.OnTrial {
		return append([]hook.SecurityWarning{trialWarning}, limits.Faults...)
	}
	return limits.Faults
}

// NodeEntries returns the fields NodeEntries and LimitedEntries of mpreg.Status.
func (m *Manager) NodeEntries() (entries map[string][]string, limited []string) {
	if m.node.Options.AccessFile == nil {
		return nil, nil
	}
	entries, limited = make(map[string][]string), m.limits().Entries
	for _, name := range limited {
		entries[name] = []string{}
	}
	for _, s := range m.snapshot() {
		p := s.currentPrincipal()
		if p == nil || !s.peerIsNode() {
			continue
		}
		if p.outdated() { // an idle link keeps its principal for a while after a reload
			if p, _ = renewAfterReload(context.Background(), p, s.renew); p == nil {
				continue
			}
		}
		entry, peer := p.identity.Name, s.peer.RemoteHello().Name
		if i, listed := slices.BinarySearch(entries[entry], peer); !listed {
			entries[entry] = slices.Insert(entries[entry], i, peer)
		}
	}
	return entries, limited
}
