// Package loadtest tests routing, health, queues and budgets as a whole, under mixed workloads and partial faults.
package loadtest
