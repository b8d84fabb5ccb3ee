package main

import "time"

const (
	kib = 1 << 10
	mib = 1 << 20
	ms  = time.Millisecond
)

// Each workload runs on each host. All are healthy: no function fails, and the work fits into every host's free memory.
// A name has no spaces.
var workloads = map[string]workload{
	"small-calls":      {send: call, calls: 1000, clients: 10, every: 5 * ms},
	"first-calls":      {send: call, calls: 100, clients: 10, task: task{Delay: time.Second}},
	"long-calls":       {send: call, calls: 50, clients: 5, every: 2 * time.Second, task: task{Delay: 2 * time.Minute}, timeout: 5 * time.Minute},
	"slow-calls":       {send: call, calls: 400, clients: 10, every: 10 * ms, task: task{Delay: 2 * time.Second, Size: 512 * kib}, timeout: 5 * time.Second},
	"large-results":    {send: call, calls: 20, clients: 2, every: 100 * ms, task: task{Delay: 50 * ms, Size: 4 * mib}},
	"token-streams":    {send: stream, calls: 200, clients: 10, task: task{Delay: 500 * ms, Size: 8, Items: 10, Gap: 50 * ms}},
	"subscriptions":    {send: stream, calls: 300, clients: 10, every: 2 * ms, task: task{Delay: 20 * time.Second, Size: 100, Items: 2}},
	"downloads":        {send: stream, calls: 15, clients: 4, every: 20 * ms, task: task{Size: mib, Items: 6}, pause: 300 * ms},
	"uploads":          {send: call, calls: 12, clients: 4, every: 50 * ms, upload: mib, task: task{Delay: 2 * time.Second}},
	"input-streams":    {send: inputStream, calls: 10, clients: 2, every: 50 * ms, upload: 64 * kib, task: task{Items: 40, Gap: 20 * ms}},
	"chains":           {send: chain, calls: 60, clients: 5, every: 10 * ms, task: task{Delay: 20 * ms, Size: 64 * kib}},
	"fan-outs":         {send: fanOut, calls: 20, clients: 2, every: 50 * ms, task: task{Delay: 100 * ms, Size: 16 * kib, Items: 20}},
	"http-calls":       {send: overHTTP, calls: 100, clients: 5, every: 10 * ms, task: task{Delay: 100 * ms, Size: 16 * kib}},
	"many-connections": {send: call, calls: 600, clients: 600, every: 2 * ms},
	"checked-calls":    {send: checkAndCall, calls: 30, clients: 30, every: time.Second},
	"equal-replicas":   {send: call, calls: 480, clients: 2, every: 500 * ms, replicas: []time.Duration{100 * ms, 100 * ms}},
	"unequal-replicas": {send: call, calls: 480, clients: 2, every: 500 * ms, replicas: []time.Duration{100 * ms, 500 * ms}},
}

var hosts = map[string]host{
	"plain":               {},
	"gateway":             {gateway: true, latency: 2 * ms},
	"caching-nodes":       {gateway: true, nodesCache: true},
	"caching-clients":     {clientsCache: true},
	"access-file":         {gateway: true, accessFile: true},
	"limit":               {memory: memory{limit: 512 * mib, softPercent: 85}},
	"limit-half-cache":    {memory: memory{limit: 512 * mib, softPercent: 85, cachePercent: 50}, gateway: true},
	"limit-large-cache":   {memory: memory{limit: 512 * mib, softPercent: 95, cachePercent: 80}},
	"limit-as-gomemlimit": {memory: memory{limit: 512 * mib, softPercent: 100, cachePercent: 82, garbage: 25 * mib}},
}
