package main

import (
	"time"

	"github.com/mpreg/mpreg"
)

const (
	kib = 1 << 10
	mib = 1 << 20
	ms  = time.Millisecond
	sec = time.Second
)

// Each workload runs on each host. By itself it is healthy: no function fails, and the work fits into every host's free
// memory. One with a pace also runs through each of the incidents. A name has no spaces.
var workloads = map[string]workload{
	"small-calls":      {send: call, calls: 1000, clients: 10, every: 5 * ms, pace: 400 * ms},
	"first-calls":      {send: call, calls: 100, clients: 10, task: task{Delay: time.Second}},
	"long-calls":       {send: call, calls: 50, clients: 5, every: 2 * time.Second, task: task{Delay: 2 * time.Minute}, timeout: 5 * time.Minute},
	"slow-calls":       {send: call, calls: 400, clients: 10, every: 10 * ms, task: task{Delay: 2 * time.Second, Size: 512 * kib}, timeout: 5 * time.Second},
	"large-results":    {send: call, calls: 20, clients: 2, every: 100 * ms, task: task{Delay: 50 * ms, Size: 4 * mib}},
	"token-streams":    {send: stream, calls: 200, clients: 10, task: task{Delay: 500 * ms, Size: 8, Items: 10, Gap: 50 * ms}},
	"subscriptions":    {send: stream, calls: 300, clients: 10, every: 2 * ms, task: task{Delay: 20 * time.Second, Size: 100, Items: 2}},
	"downloads":        {send: stream, calls: 15, clients: 4, every: 20 * ms, task: task{Size: mib, Items: 6}, pause: 300 * ms},
	"uploads":          {send: call, calls: 12, clients: 4, every: 50 * ms, upload: mib, task: task{Delay: 2 * time.Second}},
	"input-streams":    {send: inputStream, calls: 10, clients: 2, every: 50 * ms, upload: 64 * kib, task: task{Items: 40, Gap: 20 * ms}},
	"chains":           {send: chain, calls: 60, clients: 5, every: 10 * ms, task: task{Delay: 20 * ms, Size: 64 * kib}, pace: 4 * sec},
	"fan-outs":         {send: fanOut, calls: 20, clients: 2, every: 50 * ms, task: task{Delay: 100 * ms, Size: 16 * kib, Items: 20}},
	"http-calls":       {send: overHTTP, calls: 100, clients: 5, every: 10 * ms, task: task{Delay: 100 * ms, Size: 16 * kib}},
	"many-connections": {send: call, calls: 600, clients: 600, every: 2 * ms},
	"checked-calls":    {send: checkAndCall, calls: 30, clients: 30, every: time.Second},
	"equal-replicas":   {send: call, calls: 480, clients: 2, every: 500 * ms, replicas: []time.Duration{100 * ms, 100 * ms}},
	"unequal-replicas": {send: call, calls: 480, clients: 2, every: 500 * ms, replicas: []time.Duration{100 * ms, 500 * ms}},
	"wide-fan-outs":    {send: fanOut, calls: 2, clients: 1, task: task{Delay: 100 * ms, Size: 8, Items: 1100}},

	"service-calls": {
		send: call, calls: 100, clients: 1, every: 10 * ms, pace: 400 * ms, timeout: 250 * ms, entry: inProcess,
		task: task{Delay: 10 * ms, Size: 2 * kib},
	},
	"idempotent-calls": {
		send: call, calls: 100, clients: 3, every: 10 * ms, pace: 400 * ms, entry: withFailover,
		task: task{Delay: 500 * ms}, replicas: twoReplicas, options: idempotentCall, function: idempotentFunction,
	},
	"hedged-calls": {
		send: call, calls: 100, clients: 1, every: 10 * ms, pace: 200 * ms, timeout: 3 * sec, entry: inProcess,
		task: task{Delay: 50 * ms}, replicas: make([]time.Duration, 3), options: []mpreg.CallOption{mpreg.Hedge(100 * ms)}, function: idempotentFunction,
	},
	"keyed-calls": {
		send: keyedCall, calls: 100, clients: 2, every: 10 * ms, pace: 500 * ms, timeout: 10 * sec,
		replicas: twoReplicas, function: []mpreg.FuncOption{mpreg.Sharded()},
	},
	"jobs": {
		send: call, calls: 20, clients: 2, every: 100 * ms, pace: 2 * sec, timeout: 2 * time.Minute,
		task: task{Delay: 45 * sec}, options: idempotentCall, function: idempotentFunction,
	},
	"reports": {
		send: call, calls: 10, clients: 1, every: 100 * ms, pace: 20 * sec, timeout: 20 * sec,
		task: task{Delay: 1500 * ms, Size: 768 * kib}, options: idempotentCall,
	},
	"feeds": {
		send: stream, calls: 20, clients: 10, every: 100 * ms, pace: 2 * sec, timeout: 5 * time.Minute,
		task: task{Size: 100, Items: 12, Gap: 10 * sec},
	},
	"input-feeds": {
		send: inputStream, calls: 10, clients: 2, every: 100 * ms, pace: 4 * sec, upload: 4 * kib,
		task: task{Items: 10, Gap: sec},
	},
	"idempotent-fan-outs": {
		send: fanOut, calls: 10, clients: 1, every: 100 * ms, pace: 2 * sec,
		task: task{Delay: sec, Size: 100, Items: 5}, replicas: make([]time.Duration, 5), function: idempotentFunction,
	},
	"patient-calls": {
		send: call, calls: 20, clients: 2, every: 10 * ms, pace: sec, timeout: 15 * sec, options: []mpreg.CallOption{mpreg.WaitForRoute()},
		only: []string{"all-providers-restart-2s", "all-providers-restart-20s", "gateway-restarts-20s", "cold-start", "rollout"},
	},
	"many-clients": { // their mean shows a change of a random backoff, which one client's does not
		send: call, clients: 100, pace: 50 * ms,
		only: []string{"gateway-restarts-2s", "gateway-restarts-20s"},
	},
	"many-replicas": {
		send: call, clients: 2, pace: sec, replicas: make([]time.Duration, 6), function: idempotentFunction,
		only: []string{"one-call-crashes-its-nodes", "one-loses-database-100s"},
	},
	"large-cluster": {
		send: call, clients: 4, pace: 400 * ms, entry: withFailover, replicas: make([]time.Duration, 18),
		only: []string{"all-providers-restart-2s", "gateway-freezes-40s"},
	},
	"small-http-calls": {send: overHTTP, calls: 20, clients: 2, every: 10 * ms, pace: sec, task: task{Delay: 100 * ms}},
}

var (
	twoReplicas        = make([]time.Duration, 2)
	idempotentCall     = []mpreg.CallOption{mpreg.Idempotent()}
	idempotentFunction = []mpreg.FuncOption{mpreg.Idempotent()}
)

// incidentHost is the host on which the incidents are compared.
const incidentHost = "monitored"

var hosts = map[string]host{
	"plain":               {},
	"gateway":             {gateway: true, latency: 2 * ms},
	incidentHost:          {gateway: true, latency: ms, spare: true, metrics: true},
	"caching-nodes":       {gateway: true, nodesCache: true},
	"caching-clients":     {clientsCache: true},
	"access-file":         {gateway: true, accessFile: true},
	"limit":               {memory: memory{limit: 512 * mib, softPercent: 85}},
	"limit-half-cache":    {memory: memory{limit: 512 * mib, softPercent: 85, cachePercent: 50}, gateway: true},
	"limit-large-cache":   {memory: memory{limit: 512 * mib, softPercent: 95, cachePercent: 80}},
	"limit-as-gomemlimit": {memory: memory{limit: 512 * mib, softPercent: 100, cachePercent: 82, garbage: 25 * mib}},
}
